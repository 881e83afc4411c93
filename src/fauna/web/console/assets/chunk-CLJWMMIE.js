import{Aa as e,Gb as s,xa as o}from"./chunk-H6BLMFVL.js";var f=()=>e.value?s("p",{class:"muted",children:o("These changes show TIMESTAMP values in UTC.")}):null;export{f as a};

import{wa as o,wb as s,za as e}from"./chunk-FNNLOAWF.js";var f=()=>e.value?s("p",{class:"muted",children:o("These changes show TIMESTAMP values in UTC.")}):null;export{f as a};

import{Aa as o,Da as e,Kb as s}from"./chunk-FTEZYPS5.js";var f=()=>e.value?s("p",{class:"muted",children:o("These changes show TIMESTAMP values in UTC.")}):null;export{f as a};

import{Fb as s,wa as o,za as e}from"./chunk-4W426PHX.js";var f=()=>e.value?s("p",{class:"muted",children:o("These changes show TIMESTAMP values in UTC.")}):null;export{f as a};

import{Bb as s,wa as o,za as e}from"./chunk-LZXLUC5J.js";var f=()=>e.value?s("p",{class:"muted",children:o("These changes show TIMESTAMP values in UTC.")}):null;export{f as a};

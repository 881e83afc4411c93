-- Q1
SELECT l_returnflag, l_linestatus, SUM(l_quantity), SUM(l_extendedprice), SUM(l_extendedprice*(1-l_discount)),
    SUM(l_extendedprice*(1-l_discount)*(1+l_tax)), AVG(l_quantity), AVG(l_extendedprice), AVG(l_discount), COUNT(*) FROM
    lineitem WHERE l_shipdate <= DATE '1998-12-01' - INTERVAL 90 DAY GROUP BY 1,2 ORDER BY 1,2;

-- Q2
SELECT s_acctbal, s_name, n_name, p_partkey, p_mfgr, s_address, s_phone FROM part, supplier, partsupp, nation, region WHERE
    p_partkey = ps_partkey AND s_suppkey = ps_suppkey AND p_size = 15 AND p_type LIKE '%BRASS' AND s_nationkey = n_nationkey
    AND n_regionkey = r_regionkey AND r_name = 'EUROPE' AND ps_supplycost = (SELECT MIN(ps_supplycost) FROM partsupp,
    supplier, nation, region WHERE p_partkey = ps_partkey AND s_suppkey = ps_suppkey AND s_nationkey = n_nationkey AND
    n_regionkey = r_regionkey AND r_name = 'EUROPE') ORDER BY 1 DESC,3,2,4 LIMIT 100;

-- Q3
SELECT l_orderkey, SUM(l_extendedprice*(1-l_discount)) r, o_orderdate, o_shippriority FROM customer, orders, lineitem WHERE
    c_mktsegment = 'BUILDING' AND c_custkey = o_custkey AND l_orderkey = o_orderkey AND o_orderdate < DATE '1995-03-15' AND
    l_shipdate > DATE '1995-03-15' GROUP BY 1,3,4 ORDER BY r DESC,3 LIMIT 10;

-- Q4
SELECT o_orderpriority, COUNT(*) FROM orders WHERE o_orderdate >= DATE '1993-07-01' AND o_orderdate < DATE '1993-07-01' +
    INTERVAL 3 MONTH AND EXISTS (SELECT * FROM lineitem WHERE l_orderkey = o_orderkey AND l_commitdate < l_receiptdate)
    GROUP BY 1 ORDER BY 1;

-- Q5
SELECT n_name, SUM(l_extendedprice*(1-l_discount)) r FROM customer, orders, lineitem, supplier, nation, region WHERE
    c_custkey = o_custkey AND l_orderkey = o_orderkey AND l_suppkey = s_suppkey AND c_nationkey = s_nationkey AND
    s_nationkey = n_nationkey AND n_regionkey = r_regionkey AND r_name = 'ASIA' AND o_orderdate >= DATE '1994-01-01' AND
    o_orderdate < DATE '1994-01-01' + INTERVAL 1 YEAR GROUP BY 1 ORDER BY r DESC;

-- Q6
SELECT SUM(l_extendedprice*l_discount) FROM lineitem WHERE l_shipdate >= DATE '1994-01-01' AND l_shipdate < DATE
    '1994-01-01' + INTERVAL 1 YEAR AND l_discount BETWEEN 0.06-0.01 AND 0.06+0.01 AND l_quantity < 24;

-- Q7
SELECT s, c, y, SUM(v) FROM (SELECT n1.n_name s, n2.n_name c, EXTRACT(YEAR FROM l_shipdate) y,
    l_extendedprice*(1-l_discount) v FROM supplier, lineitem, orders, customer, nation n1, nation n2 WHERE s_suppkey =
    l_suppkey AND o_orderkey = l_orderkey AND c_custkey = o_custkey AND s_nationkey = n1.n_nationkey AND c_nationkey =
    n2.n_nationkey AND ((n1.n_name = 'FRANCE' AND n2.n_name = 'GERMANY') OR (n1.n_name = 'GERMANY' AND n2.n_name =
    'FRANCE')) AND l_shipdate BETWEEN DATE '1995-01-01' AND DATE '1996-12-31') x GROUP BY 1,2,3 ORDER BY 1,2,3;

-- Q8
SELECT y, SUM(CASE WHEN n = 'BRAZIL' THEN v ELSE 0 END)/SUM(v) FROM (SELECT EXTRACT(YEAR FROM o_orderdate) y,
    l_extendedprice*(1-l_discount) v, n2.n_name n FROM part, supplier, lineitem, orders, customer, nation n1, nation n2,
    region WHERE p_partkey = l_partkey AND s_suppkey = l_suppkey AND l_orderkey = o_orderkey AND o_custkey = c_custkey AND
    c_nationkey = n1.n_nationkey AND n1.n_regionkey = r_regionkey AND r_name = 'AMERICA' AND s_nationkey = n2.n_nationkey
    AND o_orderdate BETWEEN DATE '1995-01-01' AND DATE '1996-12-31' AND p_type = 'ECONOMY ANODIZED STEEL') x GROUP BY 1
    ORDER BY 1;

-- Q9
SELECT n, y, SUM(v) FROM (SELECT n_name n, EXTRACT(YEAR FROM o_orderdate) y,
    l_extendedprice*(1-l_discount)-ps_supplycost*l_quantity v FROM part, supplier, lineitem, partsupp, orders, nation WHERE
    s_suppkey = l_suppkey AND ps_suppkey = l_suppkey AND ps_partkey = l_partkey AND p_partkey = l_partkey AND o_orderkey =
    l_orderkey AND s_nationkey = n_nationkey AND p_name LIKE '%green%') x GROUP BY 1,2 ORDER BY 1,2 DESC;

-- Q10
SELECT c_custkey, c_name, SUM(l_extendedprice*(1-l_discount)) r, c_acctbal, n_name, c_address, c_phone, c_comment FROM
    customer, orders, lineitem, nation WHERE c_custkey = o_custkey AND l_orderkey = o_orderkey AND o_orderdate >= DATE
    '1993-10-01' AND o_orderdate < DATE '1993-10-01' + INTERVAL 3 MONTH AND l_returnflag = 'R' AND c_nationkey = n_nationkey
    GROUP BY 1,2,4,5,6,7,8 ORDER BY r DESC LIMIT 20;

-- Q11
SELECT ps_partkey, SUM(ps_supplycost*ps_availqty) v FROM partsupp, supplier, nation WHERE ps_suppkey = s_suppkey AND
    s_nationkey = n_nationkey AND n_name = 'GERMANY' GROUP BY 1 HAVING v > (SELECT SUM(ps_supplycost*ps_availqty)*0.002 FROM
    partsupp, supplier, nation WHERE ps_suppkey = s_suppkey AND s_nationkey = n_nationkey AND n_name = 'GERMANY') ORDER BY v
    DESC, 1;

-- Q12
SELECT l_shipmode, SUM(CASE WHEN o_orderpriority = '1-URGENT' OR o_orderpriority = '2-HIGH' THEN 1 ELSE 0 END), SUM(CASE
    WHEN o_orderpriority <> '1-URGENT' AND o_orderpriority <> '2-HIGH' THEN 1 ELSE 0 END) FROM orders, lineitem WHERE
    o_orderkey = l_orderkey AND l_shipmode IN ('MAIL', 'SHIP') AND l_commitdate < l_receiptdate AND l_shipdate <
    l_commitdate AND l_receiptdate >= DATE '1994-01-01' AND l_receiptdate < DATE '1994-01-01' + INTERVAL 1 YEAR GROUP BY 1
    ORDER BY 1;

-- Q13
SELECT n, COUNT(*) d FROM (SELECT c_custkey, COUNT(o_orderkey) n FROM customer LEFT JOIN orders ON c_custkey = o_custkey AND
    o_comment NOT LIKE '%special%requests%' GROUP BY 1) x GROUP BY 1 ORDER BY d DESC, n DESC;

-- Q14
SELECT 100.00*SUM(CASE WHEN p_type LIKE 'PROMO%' THEN l_extendedprice*(1-l_discount) ELSE 0
    END)/SUM(l_extendedprice*(1-l_discount)) FROM lineitem, part WHERE l_partkey = p_partkey AND l_shipdate >= DATE
    '1995-09-01' AND l_shipdate < DATE '1995-09-01' + INTERVAL 1 MONTH;

-- Q15
WITH r AS (SELECT l_suppkey k, SUM(l_extendedprice*(1-l_discount)) t FROM lineitem WHERE l_shipdate >= DATE '1996-01-01' AND
    l_shipdate < DATE '1996-01-01' + INTERVAL 3 MONTH GROUP BY 1) SELECT s_suppkey, s_name, s_address, s_phone, t FROM
    supplier, r WHERE s_suppkey = k AND t = (SELECT MAX(t) FROM r) ORDER BY 1;

-- Q16
SELECT p_brand, p_type, p_size, COUNT(DISTINCT ps_suppkey) n FROM partsupp, part WHERE p_partkey = ps_partkey AND p_brand <>
    'Brand#45' AND p_type NOT LIKE 'MEDIUM POLISHED%' AND p_size IN (49,14,23,45,19,3,36,9) AND ps_suppkey NOT IN (SELECT
    s_suppkey FROM supplier WHERE s_comment LIKE '%Customer%Complaints%') GROUP BY 1,2,3 ORDER BY n DESC,1,2,3;

-- Q17
SELECT SUM(l_extendedprice)/7.0 FROM lineitem, part WHERE p_partkey = l_partkey AND p_brand = 'Brand#23' AND p_container =
    'MED BOX' AND l_quantity < (SELECT 0.2*AVG(l_quantity) FROM lineitem WHERE l_partkey = p_partkey);

-- Q18
SELECT c_name, c_custkey, o_orderkey, o_orderdate, o_totalprice, SUM(l_quantity) FROM customer, orders, lineitem WHERE
    o_orderkey IN (SELECT l_orderkey FROM lineitem GROUP BY 1 HAVING SUM(l_quantity)>280) AND c_custkey = o_custkey AND
    o_orderkey = l_orderkey GROUP BY 1,2,3,4,5 ORDER BY 5 DESC,4 LIMIT 100;

-- Q19
SELECT SUM(l_extendedprice*(1-l_discount)) FROM lineitem, part WHERE (p_partkey = l_partkey AND p_brand = 'Brand#12' AND
    p_container IN ('SM CASE', 'SM BOX', 'SM PACK', 'SM PKG') AND l_quantity BETWEEN 1 AND 1+10 AND p_size BETWEEN 1 AND 5
    AND l_shipmode IN ('AIR', 'REG AIR') AND l_shipinstruct = 'DELIVER IN PERSON') OR (p_partkey = l_partkey AND p_brand =
    'Brand#23' AND p_container IN ('MED CASE', 'MED BOX', 'MED PACK', 'MED PKG') AND l_quantity BETWEEN 10 AND 10+10 AND
    p_size BETWEEN 1 AND 10 AND l_shipmode IN ('AIR', 'REG AIR') AND l_shipinstruct = 'DELIVER IN PERSON') OR (p_partkey =
    l_partkey AND p_brand = 'Brand#34' AND p_container IN ('LG CASE', 'LG BOX', 'LG PACK', 'LG PKG') AND l_quantity BETWEEN
    20 AND 20+10 AND p_size BETWEEN 1 AND 15 AND l_shipmode IN ('AIR', 'REG AIR') AND l_shipinstruct = 'DELIVER IN PERSON');

-- Q20
SELECT s_name, s_address FROM supplier, nation WHERE s_suppkey IN (SELECT ps_suppkey FROM partsupp WHERE ps_partkey IN
    (SELECT p_partkey FROM part WHERE p_name LIKE 'forest%') AND ps_availqty > (SELECT 0.5*SUM(l_quantity) FROM lineitem
    WHERE l_partkey = ps_partkey AND l_suppkey = ps_suppkey AND l_shipdate >= DATE '1994-01-01' AND l_shipdate < DATE
    '1994-01-01' + INTERVAL 1 YEAR)) AND s_nationkey = n_nationkey AND n_name = 'CANADA' ORDER BY 1;

-- Q21
SELECT s_name, COUNT(*) n FROM supplier, lineitem l1, orders, nation WHERE s_suppkey = l1.l_suppkey AND o_orderkey =
    l1.l_orderkey AND o_orderstatus = 'F' AND l1.l_receiptdate > l1.l_commitdate AND EXISTS (SELECT * FROM lineitem l2 WHERE
    l2.l_orderkey = l1.l_orderkey AND l2.l_suppkey <> l1.l_suppkey) AND NOT EXISTS (SELECT * FROM lineitem l3 WHERE
    l3.l_orderkey = l1.l_orderkey AND l3.l_suppkey <> l1.l_suppkey AND l3.l_receiptdate > l3.l_commitdate) AND s_nationkey =
    n_nationkey AND n_name = 'SAUDI ARABIA' GROUP BY 1 ORDER BY n DESC,1 LIMIT 100;

-- Q22
SELECT k, COUNT(*), SUM(c_acctbal) FROM (SELECT SUBSTRING(c_phone,1,2) k, c_acctbal FROM customer WHERE
    SUBSTRING(c_phone,1,2) IN ('13', '31', '23', '29', '30', '18', '17') AND c_acctbal > (SELECT AVG(c_acctbal) FROM
    customer WHERE c_acctbal > 0.00 AND SUBSTRING(c_phone,1,2) IN ('13', '31', '23', '29', '30', '18', '17')) AND NOT EXISTS
    (SELECT * FROM orders WHERE o_custkey = c_custkey)) x GROUP BY 1 ORDER BY 1;

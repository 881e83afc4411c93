CREATE TABLE item (i_id INT PRIMARY KEY, i_name VARCHAR(24), i_price DECIMAL(5,2), i_data VARCHAR(50));

CREATE TABLE warehouse (w_id SMALLINT PRIMARY KEY, w_name VARCHAR(10), w_street VARCHAR(20), w_city VARCHAR(20), w_state
    CHAR(2), w_zip CHAR(9), w_tax DECIMAL(4,4), w_ytd DECIMAL(12,2));

CREATE TABLE district (d_w_id SMALLINT, d_id TINYINT, d_name VARCHAR(10), d_street VARCHAR(20), d_city VARCHAR(20), d_state
    CHAR(2), d_zip CHAR(9), d_tax DECIMAL(4,4), d_ytd DECIMAL(12,2), d_next_o_id INT, PRIMARY KEY(d_w_id, d_id), FOREIGN KEY
    (d_w_id) REFERENCES warehouse(w_id));

CREATE TABLE stock (s_w_id SMALLINT, s_i_id INT, s_quantity SMALLINT, s_dist_1 CHAR(24), s_dist_2 CHAR(24), s_dist_3
    CHAR(24), s_dist_4 CHAR(24), s_dist_5 CHAR(24), s_dist_6 CHAR(24), s_dist_7 CHAR(24), s_dist_8 CHAR(24), s_dist_9
    CHAR(24), s_dist_10 CHAR(24), s_ytd DECIMAL(8,0), s_order_cnt SMALLINT, s_data VARCHAR(50), PRIMARY KEY(s_w_id, s_i_id),
    KEY(s_i_id), FOREIGN KEY (s_w_id) REFERENCES warehouse(w_id), FOREIGN KEY (s_i_id) REFERENCES item(i_id));

CREATE TABLE customer (c_w_id SMALLINT, c_d_id TINYINT, c_id INT, c_first VARCHAR(16), c_last VARCHAR(16), c_street
    VARCHAR(20), c_city VARCHAR(20), c_state CHAR(2), c_zip CHAR(9), c_since DATETIME, c_credit CHAR(2), c_discount
    DECIMAL(4,4), c_balance DECIMAL(12,2), c_ytd_payment DECIMAL(12,2), c_payment_cnt SMALLINT, c_delivery_cnt SMALLINT,
    c_data TEXT, PRIMARY KEY(c_w_id, c_d_id, c_id), KEY(c_w_id, c_d_id, c_last, c_first), FOREIGN KEY (c_w_id, c_d_id)
    REFERENCES district(d_w_id, d_id));

CREATE TABLE history (h_c_w_id SMALLINT, h_c_d_id TINYINT, h_c_id INT, h_w_id SMALLINT, h_d_id TINYINT, h_date DATETIME,
    h_amount DECIMAL(6,2), h_data VARCHAR(24), FOREIGN KEY (h_c_w_id, h_c_d_id, h_c_id) REFERENCES customer(c_w_id, c_d_id,
    c_id), FOREIGN KEY (h_w_id, h_d_id) REFERENCES district(d_w_id, d_id));

CREATE TABLE orders (o_w_id SMALLINT, o_d_id TINYINT, o_id INT, o_c_id INT, o_entry_d DATETIME, o_carrier_id TINYINT,
    o_ol_cnt TINYINT, PRIMARY KEY(o_w_id, o_d_id, o_id), KEY(o_w_id, o_d_id, o_c_id, o_id), FOREIGN KEY (o_w_id, o_d_id,
    o_c_id) REFERENCES customer(c_w_id, c_d_id, c_id));

CREATE TABLE new_orders (no_w_id SMALLINT, no_d_id TINYINT, no_o_id INT, PRIMARY KEY(no_w_id, no_d_id, no_o_id), FOREIGN KEY
    (no_w_id, no_d_id, no_o_id) REFERENCES orders(o_w_id, o_d_id, o_id));

CREATE TABLE order_line (ol_w_id SMALLINT, ol_d_id TINYINT, ol_o_id INT, ol_number TINYINT, ol_i_id INT, ol_supply_w_id
    SMALLINT, ol_delivery_d DATETIME, ol_quantity TINYINT, ol_amount DECIMAL(6,2), ol_dist_info CHAR(24), PRIMARY
    KEY(ol_w_id, ol_d_id, ol_o_id, ol_number), KEY(ol_supply_w_id, ol_i_id), FOREIGN KEY (ol_w_id, ol_d_id, ol_o_id)
    REFERENCES orders(o_w_id, o_d_id, o_id), FOREIGN KEY (ol_supply_w_id, ol_i_id) REFERENCES stock(s_w_id, s_i_id));

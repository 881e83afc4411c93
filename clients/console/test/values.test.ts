import { withType } from "../src/data/definitions";
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Column, keepLineEndings, kindOf, literal, members, shortestFloat, unstorable } from "../src/data/values";
import { parseJson, parseRow } from "../src/lib/json";
import { name, pattern, text } from "../src/lib/sql";
import { exactTime, parseTime } from "../src/lib/time";
import { shownValue } from "../src/proof/stored";
import { grantsBehind, parseGrant, withoutPassword } from "../src/screens/grants";

const column = (type: string) => ({ name: "c", type, kind: kindOf(type), nullable: false }) as Column;

test("names and strings are quoted whatever the sql_mode", () => {
  assert.equal(name("a`b"), "`a``b`");
  assert.equal(text("it's"), "'it''s'");
  assert.equal(text("\\'"), "_utf8mb4 X'5c27'");
  assert.equal(pattern("%", "5%_!", "%"), "'%5!%!_!!%' ESCAPE '!'");
});

test("a number is never anything but digits", () => {
  assert.equal(literal(column("bigint(20) unsigned"), "18446744073709551615"), "18446744073709551615");
  for (const [type, value] of [
    ["int(11)", "1 OR 1"],
    ["int(11)", "1.5"],
    ["int(11)", "1\n"],
    ["decimal(5,2)", ""],
    ["blob", "0g"],
    ["double", "0x1"],
  ])
    assert.throws(() => literal(column(type), value));
});

test("a value that the server would round is refused", () => {
  for (const [type, value] of [
    ["decimal(5,2)", "1.234"],
    ["double(8,2)", "1234e-3"],
    ["datetime", "2026-01-01 00:00:00.5"],
    ["time(2)", "1:00:00.123"],
    ["date", "2026-01-01 10:00"],
  ])
    assert.ok(unstorable(column(type), value), value);
  assert.equal(unstorable(column("decimal(5,2)"), "1.2300"), undefined);
  assert.ok(unstorable(column("text"), null));
});

test("a value that the server would reinterpret is refused", () => {
  for (const [type, good, ...bad] of [
    ["time", "-838:59:59", "1230", "2020-01-01 10:00:00"],
    ["date", "0000-00-00", "01-02-03"],
    ["timestamp(3)", "2026-07-02 10:00", "07/02/2026", "2026-13-45", ""],
    ["year(4)", "0000", "0"],
    ["float", "0e-60", "1e-60"],
    ["float", "16777216", "16777217"],
    ["double", "0.10", "9007199254740993"],
    ["set('a','7')", "7", "2"],
  ]) {
    assert.equal(unstorable(column(type), good), undefined);
    for (const value of bad) assert.ok(unstorable(column(type), value), value);
  }
  assert.throws(() => literal(column("datetime"), "07/02/2026"));
});

test("the short form of a float denotes the same float", () => {
  assert.equal(shortestFloat("0.10000000149011612"), "0.1");
  for (let bits = 1; bits < 0x7f800000; bits += 104_729) {
    const value = new Float32Array(Uint32Array.of(bits).buffer)[0];
    assert.equal(Math.fround(Number(shortestFloat(String(value)))), value);
  }
  assert.ok(Number(shortestFloat("3.4028234663852886e38")) <= 3.4028234663852886e38);
});

test("an edit keeps the line endings that it did not touch", () => {
  assert.equal(keepLineEndings("a\r\nb\nc\rd", "a\nB\nc\nd"), "a\r\nB\nc\rd");
  assert.equal(keepLineEndings("a\r\nb\nc\rd", "A\nb\nc\nD"), "A\r\nb\nc\rD");
  assert.equal(keepLineEndings("a\r\nb", "a\nb\nc"), "a\r\nb\r\nc");
  assert.equal(keepLineEndings("a\r\n\nb", "a\n\nb"), "a\r\n\nb");
});

test("JSON keeps its digits and has no duplicate members", () => {
  assert.deepEqual(
    [...parseRow('{"a": 9007199254740993, "b": null, "__proto__": "\\""}')!],
    [
      ["a", "9007199254740993"],
      ["b", null],
      ["__proto__", '"'],
    ],
  );
  for (const wrong of ['{"a": 1, "a": 2}', "[1,]", '"a', "1 2", "", "01"]) assert.throws(() => parseJson(wrong));
});

test("times keep their microseconds at any offset", () => {
  assert.equal(parseTime("2026-09-21 19:43:20.000002", 330), 1790000000000002);
  assert.equal(exactTime(1790000000000002, -90), "2026-09-21 12:43:20.000002");
});

test("stored values are decoded by their type", () => {
  assert.equal(shownValue(-5n, "decimal(10,2)"), "-0.05");
  assert.equal(shownValue(-3_723_500_000n, "time(1)"), "-01:02:03.5");
  assert.equal(shownValue(5n, "set('a','b','c''d')"), "a,c'd");
  assert.equal(shownValue(new Uint8Array(8).fill(255), "bigint(20) unsigned"), "18446744073709551615");
  assert.deepEqual(members("enum('a\\\\b','x,y','')"), ["a\\b", "x,y", ""]);
});

test("a privilege names the grants behind it", () => {
  const grants = [
    "GRANT USAGE ON *.* TO `ann`@`%` IDENTIFIED BY PASSWORD '*00'",
    "GRANT DELETE ON `sh%`.* TO `ann`@`%`",
    "GRANT INSERT ON `shop`.* TO `ann`@`%`",
    "GRANT SELECT (`id`, `a ON b`), UPDATE ON `shop`.`orders` TO `ann`@`%`",
  ].map((line) => parseGrant(line)!);
  assert.deepEqual(grantsBehind(grants, "UPDATE", "shop", "orders"), [grants[3]]);
  assert.deepEqual(grantsBehind(grants, "UPDATE", "shop"), []);
  assert.deepEqual(grantsBehind(grants, "DELETE", "shop", "orders"), []);
  assert.deepEqual(grantsBehind(grants, "DELETE", "shed", "tools"), [grants[1]]);
  assert.equal(grants[3].privileges.get("SELECT"), "`id`, `a ON b`");
  assert.equal(withoutPassword(`${grants[0].sql} WITH GRANT OPTION`), "GRANT USAGE ON *.* TO `ann`@`%` WITH GRANT OPTION");
  assert.equal(parseGrant("GRANT `reader` TO `ann`@`%`"), undefined);
});

test("a column keeps its attributes under another type", () => {
  const created =
    "CREATE TABLE `t` (\n  `a` enum('x) y','it''s') COLLATE utf8mb4_bin DEFAULT 'x) y',\n  `a b` int(10) unsigned NOT NULL\n)";
  assert.equal(withType(created, "a", "TEXT"), "`a` TEXT COLLATE utf8mb4_bin DEFAULT 'x) y'");
  assert.equal(withType(created, "a", "BLOB"), "`a` BLOB DEFAULT 'x) y'");
  assert.equal(withType(created, "a b", "BIGINT"), "`a b` BIGINT NOT NULL");
});

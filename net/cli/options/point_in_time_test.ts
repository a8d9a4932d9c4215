import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { readPointInTime } from "./point_in_time.ts";

const NOW = new Date(2026, 11, 20, 12, 30).getTime();
const local = (day: number, hour: number, minute = 0, second = 0): string =>
  new Date(2026, 11, day, hour, minute, second).toISOString();

Deno.test("readPointInTime() accepts log indexes and common time formats", () => {
  for (
    const [text, pointInTime] of Object.entries({
      "1234": 1234,
      "2026-12-20T10:00:00Z": "2026-12-20T10:00:00Z",
      "2026-12-20T10:00:00.25+01:30": "2026-12-20T10:00:00.25+01:30",
      "2026-12-20T10:00Z": "2026-12-20T10:00:00.000Z",
      "2026-12-20 10:00Z": "2026-12-20T10:00:00.000Z",
      "2026-12-20 10:00 +0100": "2026-12-20T09:00:00.000Z",
      "2026-12-20 9:05": local(20, 9, 5),
      "2026-12-20T10:00:07": local(20, 10, 0, 7),
      "2026-12-19": local(19, 0),
      "10:15": local(20, 10, 15),
      "23:00": local(19, 23),
      "yesterday 9:00": local(19, 9),
      "Today 10:00": local(20, 10),
      "10m": local(20, 12, 20),
      "90 s ago": local(20, 12, 28, 30),
      "2 hours ago": local(20, 10, 30),
      "1 day": local(19, 12, 30),
      "1000ms": local(20, 12, 29, 59),
      "5 mins": local(20, 12, 25),
      "2024-02-29 24:00Z": "2024-03-01T00:00:00.000Z",
      "2026-12-19 22:10:16.000000+00": "2026-12-19T22:10:16.000Z",
      "2026-12-19 22:10:16-08": "2026-12-20T06:10:16.000Z",
      "2026-12-19 22:10:16 UTC": "2026-12-19T22:10:16.000Z",
      "2026-12-19 22:10:16.5 +0100 CET": "2026-12-19T21:10:16.500Z",
      "2026-12-19T22:10:16,250000000+05:30": "2026-12-19T16:40:16.250Z",
      "Sat 2026-12-19 22:10:16 UTC": "2026-12-19T22:10:16.000Z",
      "Sat, 19 Dec 2026 22:10:16 GMT": "2026-12-19T22:10:16.000Z",
      "Sat Dec  5 22:10:16 UTC 2026": "2026-12-05T22:10:16.000Z",
      "Sat Dec 19 22:10:16 2026 +0100": "2026-12-19T21:10:16.000Z",
    })
  ) strictEqual(readPointInTime(text, NOW), pointInTime, text);
});

Deno.test("readPointInTime() rejects invalid and ambiguous times", () => {
  const texts = [
    "",
    " ",
    "yesterday",
    "now",
    "10",
    "-5m",
    "5 weeks",
    "2026-13-01",
    "2026-12-20T25:00",
    "10:60",
    "10:00Z",
    "2026-11-31 10:00",
    "2026-11-31T10:00:00Z",
    "2026-02-29",
    "31 Apr 2026 10:00 GMT",
    "2026-12-19 22:10:16 CST",
    "2026-12-19 22:10:16 +25",
  ];
  const taken = texts.filter((text) => readPointInTime(text, NOW) !== undefined);
  deepStrictEqual(taken, ["10"], "a bare number is a log index");
});

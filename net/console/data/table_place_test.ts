import { deepEqual } from "node:assert/strict";
import { toHash, toPlace } from "../place.ts";
import { fromTablePlace, type TablePlace, toTablePlace } from "./table_place.ts";

Deno.test("toTablePlace() and fromTablePlace() round-trip any table or column name", () => {
  const place: TablePlace = {
    table: `or"der/;`,
    part: "rows",
    sort: { column: "sort", isDescending: true },
    filters: [
      { column: "where", operator: "equals", text: "" },
      { column: "a/b", operator: "contains", text: "50%/#?" },
    ],
  };
  const hash = toHash({ view: "data", database: "shop", rest: fromTablePlace(place) });
  deepEqual(toTablePlace(toPlace(hash).rest), place);
});

Deno.test("toTablePlace() ignores unknown segments", () => {
  const place = toTablePlace(["city", "later", "schema", "where", "name", "resembles", "x"]);
  deepEqual(place, { table: "city", part: "schema", sort: undefined, filters: [] });
  deepEqual(toTablePlace([]).table, undefined);
});

import { deepStrictEqual, doesNotMatch, match } from "node:assert/strict";
import { rateChart } from "./rate_chart.ts";

Deno.test("rateChart() shows met, missed and failed scenarios, and omits unjudged ones", () => {
  const row = { measured: "1 < 2", target: "3" };
  const rows = [
    { ...row, workload: "far ahead", ratio: 9, isMet: true },
    { ...row, workload: "just behind", ratio: 0.999, isMet: false },
    { ...row, workload: "no peer", isMet: null },
  ];
  const svg = rateChart([], "", [
    { name: "a", title: "A", rows, failure: null },
    { name: "b", title: "B", rows: [], failure: "Error: no port" },
  ]);
  deepStrictEqual(Array.from(svg.matchAll(/<rect class="(\w+)"/g), ([, kind]) => kind), ["met", "missed"]);
  match(svg, /9\.00× met[^]*1 &lt; 2 \(target: 3\)[^]*0\.99× missed[^]*Error: no port.*missed/);
  doesNotMatch(svg, /no peer/);
});

/**
 * Tests files that are easy to misinterpret. Each must be read correctly or produce a note, a question or an
 * error.
 */
import assert from "node:assert/strict";
import { memoryFile } from "../../tests/support/memory_file.ts";
import { inspectFile } from "./inspect_file.ts";
import { readRows } from "./read_rows.ts";
import { RowEncoder } from "./row_encoder.ts";
import { type ReadOptions, withResponse } from "./tabular_types.ts";

/** Returns the rows as SQLite receives them. The result must not depend on the chunk size. */
async function read(content: string, options: ReadOptions = {}, name = "a.csv") {
  const results = [];
  for (const chunkBytes of [1, 1_000]) {
    const file = memoryFile(content, name, chunkBytes);
    const plan = await inspectFile(file, options);
    const encoder = new RowEncoder(plan.columns, plan);
    let rows = "";
    for await (const { cells } of readRows(file, plan.layout)) {
      rows += cells.map((row) => encoder.encode(row, 0)).join("");
    }
    results.push({
      rows,
      notes: plan.notes.join("\n"),
      asks: plan.questions.map(({ option }) => option).join(),
    });
  }
  assert.deepEqual(results[0], results[1]);
  return results[0] as typeof results[number];
}

const json = (content: string, options?: ReadOptions) => read(content, options, "a.json");

Deno.test("addresses, versions and identifiers stay text", async () => {
  const values = [
    "192.168.100.200",
    "255.255.255.128",
    "2024.1.3",
    "6.1.7601",
    "12-10-4455",
    "1.5e999",
    "1e-999",
    "Inf",
  ];
  for (const value of values) assert.equal((await read(`x,n\n${value},1\n`)).rows, `["${value}",1]`);
  assert.equal((await read("x,n\n2025.10.15,1\n2025.10.1,2\n")).rows, '["2025.10.15",1]["2025.10.1",2]');
  assert.equal((await read("version,phone\n3.10,555.123.456\n")).rows, '["3.10","555.123.456"]');
  assert.equal((await read("x;n\n1.200.100.100;1\n1.234.567;2\n")).rows, "[1200100100,1][1234567,2]");
});

Deno.test("grouped digits in a comma-separated file do not set the decimal separator of other columns", async () => {
  assert.equal((await read("ip,load\n192.168.100.200,1.250\n")).asks, "decimal");
  assert.equal((await read("ip;load\n192.168.100.200;1.250\n")).asks, "decimal");
  assert.equal((await read("nr,load\n12.345.678,1.250\n")).asks, "decimal");
  assert.equal((await read("people;area\n3.645.000;1.250\n")).rows, "[3645000,1250]");
});

Deno.test("each column that is stored with a different spelling gets a note", async () => {
  const cases = [
    ['"80,443"\n2,"25,465,587"', "the number 80443"],
    ['"1,2"', "the number 1.2"],
    ["1'234", "the number 1234"],
    ["1.9\n2,1.10", "the number 1.1"],
    ["2024.10.15", "the date 2024-10-15"],
    ["31.12.2024", "the date 2024-12-31"],
  ];
  for (const [cells, stored] of cases) {
    assert.match(
      (await read(`n,x\n1,${cells}\n`)).notes,
      new RegExp(`"x": line \\d has .* ${stored};.*--type x=text`),
    );
  }
  assert.equal((await read("n,x,y\n1,1.50,2024-01-31\n2,2.75,2024-02-01\n")).notes, "");
  assert.match((await read("a,A\n1,2\n")).notes, /"A" repeats, so column 2 is named "A_2"/);
});

Deno.test("the name of a single column is not dropped as a title", async () => {
  for (const value of ["red|green", "Olsen, Mira", "1,5", "a;b;c"]) {
    const content = `name\n${value}\n${value.toUpperCase()}\n`;
    assert.equal((await read(content)).asks, "delimiter", value);
    assert.equal(
      (await read(content, { delimiter: "none", types: { name: "text" } })).rows.split("][")[0],
      `["${value}"`,
    );
  }
  for (const title of ["Staff\n\n", "Staff,\n", "# staff\n", "Staff of 2024\n"]) {
    const { rows, asks } = await read(`${title}name,city\nAnn,Oslo\n`);
    assert.deepEqual([rows, asks], ['["Ann","Oslo"]', ""], title);
  }
  assert.equal((await read("Staff\nname,age\nAnn,30\n")).rows, '["Ann",30]');
});

Deno.test("a sparse first row is not dropped as a title", async () => {
  assert.equal((await read("1,a,,,\n2,b,x,y,z\n3,c,x,y,z\n")).rows.split("][").length, 3);
  assert.equal((await read("1,,,\n2,,,\n3,b,x,y\n4,c,x,y\n")).rows.split("][").length, 4);
  assert.equal((await read("id,name,,,\n2,b,x,y,z\n")).rows, '[2,"b","x","y","z"]');
  assert.equal((await read("1,a\n2,b,x,y,z\n3,c,x,y,z\n", { header: false })).asks, "uneven");
  assert.equal((await read("a,b,,,\nc,d,e,f,g\nh,i,j,k,l\n")).asks, "skip");
  assert.equal((await read("Ann,,\nBo,1,2\nCy,3,4\n")).asks, "skip");
});

Deno.test("an empty line in a single column is NULL", async () => {
  const { rows, notes } = await read("v\na\n\n\nb\n\n");
  assert.equal(rows, '["a"][null][null]["b"]');
  assert.match(notes, /1 row without values is skipped\n2 rows .* as NULL, starting at line 3/);
  assert.equal((await read("v\na\n\nb\n", { blank: "skip" })).rows, '["a"]["b"]');
  assert.equal((await read("a,b\n1,2\n,\n", { blank: "keep" })).rows, "[1,2][null,null]");
});

Deno.test("skipped ragged rows are reported, and affect neither types nor the count", async () => {
  const plan = await inspectFile(memoryFile("a,b\n1,2\nend\n3,4\n"), { uneven: "skip" });
  assert.deepEqual([plan.rows, plan.columns[0]?.type], [2, "integer"]);
  assert.match(plan.notes.join(), /1 row has too few or too many cells, starting at line 3/);
});

Deno.test("members next to the array of a JSON file are reported", async () => {
  const order = '{"order":7,"tags":["x",1],"note":"a \\" [{","items":[{"sku":"x"}],"meta":{"a":[{"b":1}]}}';
  const { rows, notes } = await json(order);
  assert.equal(rows, '["x"]');
  assert.match(
    notes,
    /only the array "items" is loaded, without "order", "tags", "note", "meta"; .*--format ndjson/,
  );
  assert.match((await json(order, { format: "ndjson" })).rows, /^\[7,/);
  assert.match((await json('{"a":[{"n":1}],"b\\u00e9":[{"n":2}]}', { key: "bé" })).notes, /without "a"/);
  assert.equal((await json('{"items":[{"sku":"x"}]}')).notes, "");
});

Deno.test("text between JSON objects is reported and hides no rows", async () => {
  const { rows, notes } = await read(
    '{"id":1}\nwarning: 5" disk\n{"id":2}\n[WARN] 3"\n42\n{"id":3}\n',
    {},
    "a.jsonl",
  );
  assert.equal(rows, "[1][2][3]");
  assert.equal(
    notes,
    'line 2 has "warning: 5\\" disk", which is not an object and is skipped (3 such lines in all)',
  );
  assert.match((await json('[{"a":1},\n// it"s\nnull,{"a":2}]')).notes, /line 2 has "\/\/ it.*2 such lines/);
  assert.equal((await json('```json\n[{"a":1}]\n```\n')).rows, "[1]");
});

Deno.test("JSON that would lose rows or values is rejected with its line", async () => {
  const cases: readonly (readonly [string, RegExp])[] = [
    ['[{"a":1},\n2,{"a":3}]', /line 2 has an array element that is not an object/],
    ['[{"a":1},\n[{"a":2}]]', /line 2 has an array element/],
    ['{"rows":[\n"x",{"a":1}]}', /line 2 has an array element/],
    ['[{"a":1}]\n{"a":2}', /line 2 has an unexpected "\{"/],
    ['{"a":1}\n"a":2}\n{"a":3}', /line 2 has an unexpected "\}"/],
    ['{"a":1}\n{"a":"x}\n{"a":"y}\n', /line 2 is not valid JSON/],
    ['[{"a":1},\n{"a":1,"\\u0061":2}]', /line 2 has the key "a" twice, with the values 1 and 2/],
  ];
  for (const [content, message] of cases) await assert.rejects(json(content), message);
});

Deno.test("JSON values keep their digits and storage classes", async () => {
  assert.equal(
    (await json('[{"a":3.0,"b":{"2":1.10,"1":1e999,"2":0}}]')).rows,
    '[3.0,"{\\"2\\":1.10,\\"1\\":1e999,\\"2\\":0}"]',
  );
  assert.equal((await json('[{"a":{"base64":"AP8="}},{"a":1}]')).rows, '[["00ff"]][1]');
  assert.equal((await json('[{"a":{"base64":"A"}}]')).rows, '["{\\"base64\\":\\"A\\"}"]');
  assert.match((await json('[{"a":0.12345678901234567890123}]')).notes, /line 1 has .* rounded/);
  assert.match((await json('[{"a":NaN,"b":-Infinity}]')).notes, /^line 1 has NaN, which is stored as NULL$/);
});

Deno.test("two spellings of one number need a type", async () => {
  const many = Array.from({ length: 10_001 }, (_, n) => `${n}.25`);
  const asks = async (cells: readonly string[], options?: ReadOptions) =>
    (await inspectFile(memoryFile(`x;n\n${cells.join(";1\n")};1\n`), options)).questions.map(({ option }) =>
      option
    ).join();
  for (
    const cells of [
      ["1.1", "2", "1.10"],
      ["1,10", "1,1"],
      ["3", "3.0"],
      ["0.50", "0.500"],
      [...many, "7.250"],
    ]
  ) {
    assert.equal(await asks(cells), "type", cells.at(-1));
    for (const x of ["text", "real"] as const) assert.equal(await asks(cells, { types: { x } }), "");
  }
  for (
    const cells of [
      ["1.10", "1.10", "2.50"],
      ["1.9", "1.10"],
      ["2", "3.0"],
      ["1,000.5", "1.0"],
      [...many, "1.0"],
    ]
  ) {
    assert.equal(await asks(cells), "", cells.at(-1));
  }
  assert.equal((await read("x,n\n1.1,1\n1.10,2\n", { types: { x: "text" } })).rows, '["1.1",1]["1.10",2]');
});

Deno.test("digits that are grouped with spaces need a type, unless the column's name suggests an identifier", async () => {
  const content = "name;x;y\nNorth;1 675;1\nSouth;950;21 300\n";
  const { questions } = await inspectFile(memoryFile(content));
  const options = questions.reduce(
    (given, { option, choices }, i) => withResponse(given, option, choices[i]!.value),
    {} as ReadOptions,
  );
  assert.deepEqual(await read(content, options), {
    rows: '["North","1 675",1]["South","950",21300]',
    notes: "",
    asks: "",
  });
  assert.equal((await read("phone;n\n555 123 456;1\n")).asks, "");
});

Deno.test("comment lines are skipped or loaded only by the user's choice", async () => {
  const clean = "code\tn\nAD\t1\nAE\t2\n";
  const files = [
    "# Zones\ncode\tn\nAD\t1\n# Asia\nAE\t2\n",
    "# Zones\r\ncode\tn\r\nAD\t1\r\n#AF\t3\r\nAE\t2\r\n# end",
    "# a comment\n".repeat(30) + clean,
    `${clean}#\n`,
  ];
  for (const content of files) {
    assert.equal((await read(content)).asks, "comment", content);
    assert.equal((await read(content, { uneven: "fit", header: false })).asks, "comment");
    assert.deepEqual(await read(content, { comment: "#" }), await read(clean));
    assert.doesNotMatch((await read(content, { comment: "none" })).asks, /comment/);
  }
  assert.equal((await read("#code\tname\nAD\tAndorra\nAT\tAustria\n", { comment: "#" })).asks, "header");
  assert.equal((await read("# Names\ncode\tname\nAT\tAustria\n", { comment: "#" })).asks, "");
  const quoted = '#\t"open\na,b\n"#1","x\n# y"\n2,#\n';
  assert.equal((await read(quoted, { comment: "#" })).rows, '["#1","x\\n# y"]["2","#"]');
  for (const content of ["color,n\n#fff,1\n", "#,n\n1,2\n", `# Zones\n${clean}`]) {
    assert.equal((await read(content)).asks, "", content);
  }
});

Deno.test("a title, empty rows and another delimiter change no row, and a total is not skipped unasked", async () => {
  const { rows } = await read("name,a,b,n\nAnn,x,y,1\nTotal,,,1\n");
  assert.equal(rows, '["Ann","x","y",1]["Total",null,null,1]');
  for (const title of ["Sales 2024;;;", "Total", "Year;2024"]) {
    const found = await read(`${title}\n\nname;a;b;n\n\nAnn;x;y;1\n;;;\nTotal;;;1\n`);
    assert.deepEqual([found.rows, found.asks], [rows, ""]);
  }
  const above = "Total,,,1\nname,a,b,n\nAnn,x,y,1\n";
  assert.equal((await read(above)).asks, "skip");
  assert.equal((await read(above, { skip: 1 })).asks, "");
});

Deno.test("a header below rows that look like a table is not loaded as data without a question", async () => {
  const [typed, text] = [
    "name,n,unit\nAnn,1,kg\nBob,2,g\nCy,3,g\n",
    "name,city,unit\nAnn,Rome,kg\nBob,Oslo,g\n",
  ];
  const cases = [
    ...["Total,3,\n\n", "Total,3,kg\n", "Rows,3,x\nTotal,6,kg\n,,\n", "Sales,by,region\n\n"].map((
      top,
    ) => [top, typed]),
    ...["Total,3,\n\n", "Sales,by region,\n\n"].map((top) => [top, text]),
  ] as [string, string][];
  for (const [top, table] of cases) {
    assert.equal((await read(top + table)).asks, "skip", top);
    assert.deepEqual(await read(top + table, { skip: top.split("\n").length - 1 }), await read(table), top);
  }
  assert.equal((await read(`Sales,2024,\n\n${typed}`)).rows, (await read(typed)).rows);
  const clear = [
    "Ann,1\nBob,NA\nCy,2\n",
    "name,n\nAnn,many\nBob,1\nCy,2\n",
    "name,n\n\nAnn,n/a\nBob,1\nCy,2\n",
  ];
  for (const content of [...clear, "name,city\n\nAnn,Rome\n\nBob,Oslo\n"]) {
    assert.equal((await read(content)).asks, "", content);
  }
});

import { strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { foreignKeysSwitch } from "./foreign_keys_switch.ts";

Deno.test("foreignKeysSwitch() ignores comments and matches only a lone PRAGMA foreign_keys", () => {
  const texts: Record<string, ReturnType<typeof foreignKeysSwitch>> = {
    "PRAGMA /* a */ foreign_keys -- b\n = /* OFF */ ON": "on",
    "PRAGMA/**/foreign_keys/**/=/**/OFF": "off",
    "-- RedefineTables\n pragma main.foreign_keys('no') ; -- now": "off",
    "PRAGMA foreign_keys = 1 /* again": "on",
    "PRAGMA foreign_keys = -1": "off",
    "PRAGMA foreign_keys = 1.0": "on",
    "PRAGMA foreign_keys = 0.5e+1": "off",
    "PRAGMA foreign_keys = 'OFF '": "off",
    "PRAGMA foreign_keys = '1 '": "on",
    "PRAGMA foreign_keys = offé": "off",
    "PRAGMA foreign_keys = off junk": undefined,
    "PRAGMA foreign_keys /* = OFF */": undefined,
    "PRAGMA foreign_keys(off": undefined,
    "PRAGMA foreign_keys = off)": undefined,
    "PRAGMA foreign_keys = ;": undefined,
    "PRAGMA foreign_keys = ?": undefined,
    "PRAGMA foreign_keys = -on": undefined,
    "PRAGMA foreign_keys = 1x": undefined,
    "PRAGMA foreign_keys = NULL": undefined,
    "PRAGMA foreign_keys =\nCOMMIT": undefined,
    "PRAGMA foreign_keys": undefined,
    "PRAGMA defer_foreign_keys = ON": undefined,
    "PRAGMA foreign_keys = OFF; DELETE FROM t": undefined,
    "PRAGMA foreign_keys = OFF -- now\n DELETE FROM t": undefined,
    "SELECT 'PRAGMA foreign_keys = OFF'": undefined,
  };
  for (const [sql, to] of Object.entries(texts)) strictEqual(foreignKeysSwitch(sql), to, sql);
});

Deno.test("foreignKeysSwitch() reads names and values as SQLite does", () => {
  using sqlite = new DatabaseSync(":memory:");
  const values = "01 00 0x1 0x0 0XA +1 +0 -1 2 256 4294967297 '' '01' '+1' [on] [off] `yes` full TRUE".split(
    " ",
  );
  for (const start of ["foreign_keys =", '"foreign_keys"==', "[main].`foreign_keys` ="]) {
    for (const value of values) {
      const sql = `PRAGMA ${start} ${value}`;
      sqlite.exec(sql);
      const isOn = sqlite.prepare("PRAGMA foreign_keys").get()!.foreign_keys === 1;
      strictEqual(foreignKeysSwitch(sql), isOn ? "on" : "off", sql);
    }
  }
});

import { equal } from "node:assert/strict";
import { serverFixture } from "../../../../tests/support/http_fixture.ts";

Deno.test("requests with equal or nearly equal heads keep their own headers and bodies", async () => {
  const fixture = serverFixture(({ headers, body }) => ({
    status: 200,
    headers: [],
    body: [headers.get("authorization")!, (body as Uint8Array).slice()],
  }));
  try {
    const client = await fixture.connect();
    for (const [i, token] of ["aa", "aa", "ab", "a", "aa", "aa"].entries()) {
      await client.send(
        `PUT / HTTP/1.1\r\nhost: h\r\ncontent-length: 1\r\nauthorization: ${token}\r\n\r\n${i}`,
      );
      equal((await client.response()).body, token + i);
    }
  } finally {
    await fixture.close();
  }
});

Deno.test("an empty line before a request may arrive in two pieces", async () => {
  const fixture = serverFixture(() => ({ status: 200, headers: [], body: [] }));
  try {
    const client = await fixture.connect();
    const request = "GET / HTTP/1.1\r\nhost: h\r\n\r\n";
    for (const piece of [`${request}\r`, `\n${request}`]) {
      await client.send(piece);
      equal((await client.response()).status, 200);
    }
  } finally {
    await fixture.close();
  }
});

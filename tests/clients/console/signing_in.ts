/** Browser tests for signing in to and out of the console. */
import { deepEqual, doesNotMatch } from "node:assert/strict";
import { connect } from "../../../net/client/mod.ts";
import { hasBrowser } from "../console_browser.ts";
import { sharedBrowser, sharedCluster, TOKEN } from "./fixtures.ts";
import { visit, write } from "./page_actions.ts";

Deno.test({
  name: "the console's sign-in form is always reachable, and signing out leaves no SQL behind",
  ignore: !hasBrowser,
  fn: async (test) => {
    const [first, second] = (await sharedCluster()).nodes;
    await connect(first!.url, { token: TOKEN }).database("shop").execute("CREATE TABLE t (a)");
    const page = await (await sharedBrowser()).open(`${first!.url}/console/#/sql/shop`);
    const signIn = async (token: string) => {
      await page.fill("Token", token);
      await page.click("Sign in");
    };
    const stored = async (storage: string) => String(await page.page.evaluate(`JSON.stringify(${storage})`));

    await test.step("a token with a curly quote is rejected, also after a reload", async () => {
      await signIn(`“${TOKEN}\u200b`);
      await page.see("the token contains invalid characters");
      await page.page.reload();
      await page.see("the token contains invalid characters");
    });

    await test.step("SQL is kept only as long as the token", async () => {
      await signIn(TOKEN);
      await write(page, "SELECT 'sec' || 'ret', 'hunter2'");
      await page.click("Run");
      await page.see("secret");
      await page.page.reload();
      await page.see("hunter2");
      doesNotMatch(await stored("localStorage"), /hunter2/);
      await page.click("Sign out");
      await page.see("Sign in");
      doesNotMatch(await stored("sessionStorage"), /hunter2/);
      await signIn(TOKEN);
      await page.click("History");
      doesNotMatch(await page.text(), /hunter2/);
    });

    await test.step("the Data view is not live without a quorum", async () => {
      await visit(page, "data/shop/t");
      await page.see("Live");
      await Promise.all([first!.kill(), second!.kill()]);
      await page.see("Updates stopped");
    });

    await test.step("signing out shows the form although the page's node is down", async () => {
      await page.click("Sign out");
      await page.see(/does not respond[^]*Sign in/);
    });
    deepEqual(page.faults, []);
  },
});

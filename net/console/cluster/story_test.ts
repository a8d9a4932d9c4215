import { deepEqual, equal } from "node:assert/strict";
import type { ClusterPicture } from "./picture.ts";
import { pictureOf, said } from "../../../tests/support/cluster_pictures.ts";
import { EMPTY_STORY, extendStory, type Story } from "./story.ts";

/** Builds a story from pictures taken 400 ms apart. */
function report(pictures: readonly ClusterPicture[]): Story {
  return pictures.reduce<Story>(
    (story, picture, i) => extendStory(story, pictures[i - 1], picture, new Date(i * 400)),
    EMPTY_STORY,
  );
}

Deno.test("extendStory() reports a leader failure, the election and the old leader's return", () => {
  const old = { leader: 3 };
  const next = { leader: 1, term: 3, tip: 900 };
  const story = report([
    pictureOf(said(1, old), said(2, old), said(3, old)),
    pictureOf(said(1, old), said(2, old), "gone"),
    pictureOf(said(1, { leader: undefined }), said(2, { leader: undefined }), "gone"),
    pictureOf(said(1, next), said(2, next), "gone"),
    pictureOf(said(1, next), said(2, next), said(3, { leader: 1, tip: 90 })),
    pictureOf(said(1, next), said(2, next), said(3, next)),
  ]);
  deepEqual(story.lines.map(({ text }) => text), [
    "This page got no response from node 3, the leader",
    "Node 1 was elected leader in term 3; this page saw no leader for 800 ms",
    "Node 3 is reachable again, 810 entries behind",
    "Node 3 caught up in 400 ms",
  ]);
  equal(story.downSince.size, 0);
});

Deno.test("extendStory() reports a leadership transfer, but not the initial state", () => {
  const story = report([
    pictureOf(said(1, { leader: 1 }), said(2, { leader: 1 }), "gone"),
    pictureOf(said(1, { leader: 2, term: 3 }), said(2, { leader: 2, term: 3 }), "gone"),
  ]);
  deepEqual(story.lines.map(({ text }) => text), ["Node 2 was elected leader in term 3"]);
  deepEqual([...story.downSince], [[3, 0]]);
});

const allSay = (leader: number, term: number) =>
  pictureOf(...[1, 2, 3].map((id) => said(id, { leader, term })));

Deno.test("extendStory() reports no election when only this page got no response from the leader", () => {
  const late = pictureOf(said(1, { leader: 2 }), "late", said(3, { leader: 2 }));
  deepEqual(report([allSay(2, 2), late, late, allSay(2, 2)]).lines.map(({ text }) => text), [
    "This page got no response from node 2, the leader",
    "Node 2 is reachable again",
    "No election took place: node 2 is still the leader, but this page got no response for 800 ms",
  ]);
  equal(report([late, allSay(2, 2)]).lines.some(({ text }) => text.includes("elected")), false);
});

Deno.test("extendStory() reports a reelection, and ignores a response from an earlier term", () => {
  const story = report([allSay(2, 2), allSay(2, 3), allSay(1, 1), allSay(2, 3)]);
  deepEqual(story.lines.map(({ text }) => text), ["Node 2 was elected leader in term 3"]);
});

export interface Pin {
  readonly name: string;
  readonly version: string;
  readonly latest: string;
}

export interface Report {
  /** One line for each pin that stays, with its reason. */
  readonly kept: readonly string[];
  readonly problems: readonly string[];
}

/** @param reasons why each pin stays, by `name@version` */
export function reportOf(pins: readonly Pin[], reasons: Readonly<Record<string, string>>): Report {
  const outdated = new Map(
    pins.filter(({ version, latest }) => version !== latest)
      .map(({ name, version, latest }) => [`${name}@${version}`, latest]),
  );
  const kept: string[] = [];
  const problems: string[] = [];
  for (const [pin, latest] of outdated) {
    const reason = reasons[pin];
    if (reason !== undefined) kept.push(`${pin} (latest: ${latest}): ${reason}`);
    else problems.push(`${pin} is outdated; update it to ${latest}, or add a reason to tests/pins/main.ts`);
  }
  for (const pin of Object.keys(reasons).filter((pin) => !outdated.has(pin))) {
    problems.push(`${pin} is not an outdated pin; remove its reason from tests/pins/main.ts`);
  }
  return { kept, problems };
}

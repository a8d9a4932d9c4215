import { useState } from "preact/hooks";
import type { Client, DatabaseQuota } from "../../client/mod.ts";
import { ConfirmDialog } from "../parts/dialog.tsx";
import { report } from "../parts/messages.ts";
import {
  type Limit,
  LIMIT_NAMES,
  type LimitField,
  LIMITS,
  toChange,
  toField,
  wordLimit,
} from "./quota_text.ts";

interface QuotaDialogProps {
  readonly client: Client;
  readonly quota: DatabaseQuota;
  readonly ofAll: DatabaseQuota;
  readonly onChanged: () => void;
  readonly onClose: () => void;
}

export function QuotaDialog({ client, quota, ofAll, onChanged, onClose }: QuotaDialogProps) {
  const { database } = quota;
  const isForAll = database === "*";
  const [fields, setFields] = useState<Readonly<Record<Limit, LimitField>>>(() => ({
    sizeBytes: toField("sizeBytes", quota.sizeBytes),
    writesPerSecond: toField("writesPerSecond", quota.writesPerSecond),
    executorPercent: toField("executorPercent", quota.executorPercent),
  }));
  const save = async () => {
    await client.setQuota(database, toChange(fields));
    report(`Changed the limits of ${isForAll ? "each database" : database}`);
    onChanged();
  };
  return (
    <ConfirmDialog
      title={isForAll ? "Limits of each database" : `Limits of ${database}`}
      action="Save limits"
      onConfirm={save}
      onClose={onClose}
    >
      {isForAll ? <p class="hint">They hold for every database that has no limits of its own.</p> : null}
      {LIMIT_NAMES.map((limit) => (
        <LimitFields
          key={limit}
          limit={limit}
          field={fields[limit]}
          ofAll={isForAll ? undefined : wordLimit(limit, ofAll[limit], null)}
          onChange={(field) => setFields({ ...fields, [limit]: field })}
        />
      ))}
    </ConfirmDialog>
  );
}

interface LimitFieldsProps {
  readonly limit: Limit;
  readonly field: LimitField;
  /** The formatted default limit, or undefined when the defaults themselves are being edited. */
  readonly ofAll: string | undefined;
  readonly onChange: (field: LimitField) => void;
}

function LimitFields({ limit, field: { kind, text }, ofAll, onChange }: LimitFieldsProps) {
  const { name, unit, most, factor } = LIMITS[limit];
  const isNone = kind === "none" || (kind === "all" && ofAll === undefined);
  return (
    <fieldset class="limit">
      <legend>{name}</legend>
      <select
        aria-label={`${name}: which limit`}
        value={isNone ? "none" : kind}
        onChange={({ currentTarget }) => onChange({ kind: currentTarget.value as LimitField["kind"], text })}
      >
        {ofAll === undefined ? null : <option value="all">as for each database ({ofAll})</option>}
        <option value="none">no limit</option>
        <option value="own">at most</option>
      </select>
      {kind !== "own" ? null : (
        <label>
          <input
            type="number"
            required
            min={factor === 1 ? 1 : 0.01}
            step={factor === 1 ? 1 : "any"}
            max={most}
            aria-label={`${name} in ${unit}`}
            value={text}
            onInput={({ currentTarget }) => onChange({ kind, text: currentTarget.value })}
          />{" "}
          {unit}
        </label>
      )}
    </fieldset>
  );
}

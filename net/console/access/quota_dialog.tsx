import { useState } from "preact/hooks";
import type { Client, DatabaseQuota } from "../../client/mod.ts";
import { ConfirmDialog } from "../parts/dialog.tsx";
import { report } from "../parts/messages.ts";
import {
  formatLimit,
  type Limit,
  LIMIT_NAMES,
  type LimitField,
  LIMITS,
  toChange,
  toField,
} from "./quota_text.ts";

interface QuotaDialogProps {
  readonly client: Client;
  readonly quota: DatabaseQuota;
  readonly defaults: DatabaseQuota;
  readonly onChanged: () => void;
  readonly onClose: () => void;
}

export function QuotaDialog({ client, quota, defaults, onChanged, onClose }: QuotaDialogProps) {
  const { database } = quota;
  const isForAll = database === "*";
  const [fields, setFields] = useState<Readonly<Record<Limit, LimitField>>>(() => ({
    sizeBytes: toField("sizeBytes", quota.sizeBytes),
    writesPerSecond: toField("writesPerSecond", quota.writesPerSecond),
    executorPercent: toField("executorPercent", quota.executorPercent),
  }));
  const save = async () => {
    await client.setQuota(database, toChange(fields));
    report(isForAll ? "Changed the default limits" : `Changed limits for ${database}`);
    onChanged();
  };
  return (
    <ConfirmDialog
      title={isForAll ? "Default limits" : `Limits for ${database}`}
      action="Save limits"
      onConfirm={save}
      onClose={onClose}
    >
      {isForAll ? <p class="hint">These apply to every database that has no limits of its own.</p> : null}
      {LIMIT_NAMES.map((limit) => (
        <LimitFields
          key={limit}
          limit={limit}
          field={fields[limit]}
          defaults={isForAll ? undefined : formatLimit(limit, defaults[limit], null)}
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
  readonly defaults: string | undefined;
  readonly onChange: (field: LimitField) => void;
}

function LimitFields({ limit, field: { kind, text }, defaults, onChange }: LimitFieldsProps) {
  const { name, unit, most, factor } = LIMITS[limit];
  const isNone = kind === "none" || (kind === "all" && defaults === undefined);
  return (
    <fieldset class="limit">
      <legend>{name}</legend>
      <select
        aria-label={`${name}: limit type`}
        value={isNone ? "none" : kind}
        onChange={({ currentTarget }) => onChange({ kind: currentTarget.value as LimitField["kind"], text })}
      >
        {defaults === undefined ? null : <option value="all">default ({defaults})</option>}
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

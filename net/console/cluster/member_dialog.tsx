import { useState } from "preact/hooks";
import type { Client, MemberChange, MemberInfo } from "../../client/mod.ts";
import { ConfirmDialog, Dialog } from "../parts/dialog.tsx";
import { report } from "../parts/messages.ts";
import type { MemberOverview } from "./overview.ts";

type Role = NonNullable<MemberChange["role"]>;

const ROLES: readonly {
  readonly role: Role;
  readonly name: string;
  readonly title: string;
  readonly meaning: string;
}[] = [
  {
    role: "voter",
    name: "Make voter",
    title: "change role to voter",
    meaning: "A voter stores the data, counts toward the quorum and can become leader.",
  },
  {
    role: "stand_by",
    name: "Make standby",
    title: "change role to standby",
    meaning:
      "A standby stores the data and serves reads. Writes do not wait for it, and it never becomes leader.",
  },
  {
    role: "spare",
    name: "Make spare",
    title: "change role to spare",
    meaning: "A spare discards its data and forwards all requests to the leader.",
  },
];

interface MemberDialogProps {
  readonly client: Client;
  readonly member: MemberOverview;
  readonly onClose: () => void;
}

type Step = "lead" | "remove" | Role;

/** Offers the actions for one node. Each action explains its effect and asks for confirmation. */
export function MemberDialog({ client, member, onClose }: MemberDialogProps) {
  const [step, setStep] = useState<Step>();
  const props = { client, id: member.info.id, label: labelOf(member.info), onClose };
  if (step === undefined) return <ChooseStep member={member} onChoose={setStep} onClose={onClose} />;
  if (step === "lead") return <LeadStep {...props} />;
  if (step === "remove") return <RemoveStep {...props} />;
  return <RoleStep {...props} role={step} />;
}

function labelOf({ id, name }: MemberInfo): string {
  return name === undefined ? String(id) : `${id} (${name})`;
}

interface ChooseStepProps extends Pick<MemberDialogProps, "member" | "onClose"> {
  readonly onChoose: (step: Step) => void;
}

function ChooseStep({ member: { info, state }, onChoose, onClose }: ChooseStepProps) {
  const current = info.role === "leader" || info.role === "learner" ? "voter" : info.role;
  const mayLead = info.role === "voter" && state === "follows";
  return (
    <Dialog title={`Node ${labelOf(info)}`} onClose={onClose}>
      <dl>
        <dt>HTTP address</dt>
        <dd>{info.httpAddress}</dd>
        <dt>Raft address</dt>
        <dd>{info.raftAddress}</dd>
        <dt>Weight</dt>
        <dd>{String(info.weight)}</dd>
        <dt>Failure domain</dt>
        <dd>{String(info.failureDomain)}</dd>
      </dl>
      <ul class="member-actions">
        {mayLead
          ? (
            <Choice
              name="Make leader"
              onChoose={() => onChoose("lead")}
              meaning="The leader handles all writes."
            />
          )
          : null}
        {ROLES.filter(({ role }) => role !== current).map(({ role, name, meaning }) => (
          <Choice
            key={role}
            name={name}
            onChoose={() => onChoose(role)}
            meaning={meaning}
          />
        ))}
        <Choice
          name="Remove"
          onChoose={() => onChoose("remove")}
          meaning="Use this when a machine is permanently gone."
        />
      </ul>
      <div class="buttons">
        <button type="button" onClick={onClose}>Close</button>
      </div>
    </Dialog>
  );
}

interface ChoiceProps {
  readonly name: string;
  readonly meaning: string;
  readonly onChoose: () => void;
}

function Choice({ name, meaning, onChoose }: ChoiceProps) {
  return (
    <li>
      <button type="button" onClick={onChoose}>{name}…</button>
      <small>{meaning}</small>
    </li>
  );
}

interface StepProps extends Pick<MemberDialogProps, "client" | "onClose"> {
  readonly id: number;
  /** The node's ID, followed by its name if it has one. */
  readonly label: string;
}

function LeadStep({ client, id, label, onClose }: StepProps) {
  const transfer = async () => {
    await client.transfer(id);
    report(`Node ${label} is now the leader`);
  };
  return (
    <ConfirmDialog
      title={`Make node ${label} the leader`}
      action="Transfer leadership"
      onConfirm={transfer}
      onClose={onClose}
    >
      <p>The current leader first finishes its in-flight writes. New writes pause for a few milliseconds.</p>
    </ConfirmDialog>
  );
}

function RoleStep({ client, id, label, role, onClose }: StepProps & { readonly role: Role }) {
  const change = async () => {
    await client.changeMember(id, { role });
    report(`Changed the role of node ${label}`);
  };
  const { title, meaning } = ROLES.find((each) => each.role === role)!;
  return (
    <ConfirmDialog
      title={`Node ${label}: ${title}`}
      action="Change role"
      isDangerous={role === "spare"}
      onConfirm={change}
      onClose={onClose}
    >
      <p>{meaning}</p>
      {role === "voter" ? <p>The node starts voting once it has caught up with the Raft log.</p> : null}
    </ConfirmDialog>
  );
}

function RemoveStep({ client, id, label, onClose }: StepProps) {
  const remove = async () => {
    await client.removeMember(id);
    report(`Removed node ${label}`);
  };
  return (
    <ConfirmDialog
      title={`Remove node ${label}`}
      action="Remove node"
      isDangerous
      nameToType={`node ${id}`}
      onConfirm={remove}
      onClose={onClose}
    >
      <p>
        The node is removed permanently, but its data directory is not deleted. To add it again, start it with
        an empty directory and <code>--join</code>.
      </p>
    </ConfirmDialog>
  );
}

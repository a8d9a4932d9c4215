import { useState } from "preact/hooks";
import type { Client, MemberChange } from "../../client/mod.ts";
import { ConfirmDialog, Dialog } from "../parts/dialog.tsx";
import { report } from "../parts/messages.ts";
import type { MemberPicture } from "./picture.ts";

type Role = NonNullable<MemberChange["role"]>;

const ROLES: readonly {
  readonly role: Role;
  readonly name: string;
  readonly title: string;
  readonly meaning: string;
}[] = [
  {
    role: "voter",
    name: "Give a vote",
    title: "give it a vote",
    meaning: "It keeps a copy, counts towards majorities, and may lead.",
  },
  {
    role: "stand_by",
    name: "Stand by",
    title: "let it stand by",
    meaning: "It keeps a copy and answers reads. No write waits for it, and it never leads.",
  },
  {
    role: "spare",
    name: "Make a spare",
    title: "make it a spare",
    meaning: "It gives its copy up and passes everything on to the leader.",
  },
];

interface MemberDialogProps {
  readonly client: Client;
  readonly member: MemberPicture;
  readonly onClose: () => void;
}

type Step = "lead" | "remove" | Role;

/** Offers the actions for one node. Each action explains its effect and asks for confirmation. */
export function MemberDialog({ client, member, onClose }: MemberDialogProps) {
  const [step, setStep] = useState<Step>();
  const { id } = member.info;
  if (step === undefined) return <ChooseStep member={member} onChoose={setStep} onClose={onClose} />;
  if (step === "lead") return <LeadStep client={client} id={id} onClose={onClose} />;
  if (step === "remove") return <RemoveStep client={client} id={id} onClose={onClose} />;
  return <RoleStep client={client} id={id} role={step} onClose={onClose} />;
}

interface ChooseStepProps extends Pick<MemberDialogProps, "member" | "onClose"> {
  readonly onChoose: (step: Step) => void;
}

function ChooseStep({ member: { info, state }, onChoose, onClose }: ChooseStepProps) {
  const current = info.role === "leader" || info.role === "learner" ? "voter" : info.role;
  const mayLead = info.role === "voter" && state === "follows";
  return (
    <Dialog title={`Node ${info.id}`} onClose={onClose}>
      <dl>
        <dt>Address for clients</dt>
        <dd>{info.httpAddress}</dd>
        <dt>Address for other nodes</dt>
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
              name="Let it lead"
              onChoose={() => onChoose("lead")}
              meaning="It takes the writes then."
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
          meaning="For a machine that never comes back."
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
}

function LeadStep({ client, id, onClose }: StepProps) {
  const transfer = async () => {
    await client.transfer(id);
    report(`Node ${id} leads now`);
  };
  return (
    <ConfirmDialog title={`Let node ${id} lead`} action="Hand over" onConfirm={transfer} onClose={onClose}>
      <p>The leader finishes what it has begun and hands over. Writes wait for some milliseconds.</p>
    </ConfirmDialog>
  );
}

function RoleStep({ client, id, role, onClose }: StepProps & { readonly role: Role }) {
  const change = async () => {
    await client.changeMember(id, { role });
    report(`Node ${id} has its new role`);
  };
  const { title, meaning } = ROLES.find((each) => each.role === role)!;
  return (
    <ConfirmDialog
      title={`Node ${id}: ${title}`}
      action="Change role"
      isDangerous={role === "spare"}
      onConfirm={change}
      onClose={onClose}
    >
      <p>{meaning}</p>
      {role === "voter" ? <p>It gets its vote when it has every entry of the log.</p> : null}
    </ConfirmDialog>
  );
}

function RemoveStep({ client, id, onClose }: StepProps) {
  const remove = async () => {
    await client.removeMember(id);
    report(`Removed node ${id}`);
  };
  return (
    <ConfirmDialog
      title={`Remove node ${id}`}
      action="Remove node"
      isDangerous
      nameToType={`node ${id}`}
      onConfirm={remove}
      onClose={onClose}
    >
      <p>
        It leaves the cluster for good. The data in its folder stays there; to come back, it needs an empty
        folder and <code>--join</code>.
      </p>
    </ConfirmDialog>
  );
}

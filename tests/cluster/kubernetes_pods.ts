/** Emulates how Kubernetes prepares the secrets and arguments of a pod. */
import assert from "node:assert/strict";
import { runCommandLine } from "../../net/cli/command_line.ts";
import { capturedContext } from "../support/captured_context.ts";

export interface PodSpec {
  readonly containers: readonly [{
    readonly image: string;
    readonly args: readonly string[];
    readonly env: readonly {
      readonly name: string;
      readonly valueFrom: { readonly fieldRef: { readonly fieldPath: string } };
    }[];
    readonly ports: readonly { readonly containerPort: number }[];
    readonly readinessProbe: { readonly httpGet: { readonly path: string; readonly scheme: string } };
    readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
  }];
  readonly volumes: readonly {
    readonly name: string;
    readonly secret: {
      readonly secretName: string;
      readonly items?: readonly { readonly key: string; readonly path: string }[];
    };
  }[];
}

/** Runs a walraft command in this process and returns its output. */
export async function print(words: readonly string[]): Promise<string> {
  const context = capturedContext();
  const code = await runCommandLine(words, context);
  assert.equal(code, 0, context.output.err);
  return context.output.out;
}

/**
 * Emulates the `kubectl create secret` commands at the top of the manifest, using a shell to parse their
 * arguments.
 */
export async function createSecrets(manifest: string, directory: string): Promise<void> {
  for (const [, command] of manifest.matchAll(/^# +(kubectl create secret .*)$/gm)) {
    const script = `kubectl() { printf '%s\\n' "$@"; }; ${command}`;
    const { stdout } = await new Deno.Command("sh", { args: ["-c", script] }).output();
    const [, , , name, ...files] = new TextDecoder().decode(stdout).trim().split("\n");
    await Deno.mkdir(`${directory}/${name}`, { recursive: true });
    for (const file of files) {
      const [, key, source] = /^--from-file=([^=]+)=(.*)$/.exec(file) ?? assert.fail(file);
      await Deno.copyFile(source!, `${directory}/${name}/${key}`);
    }
  }
}

/** Copies the secret files into `directory`, arranged as they would be in the pod's volumes. */
export async function mountSecrets({ volumes }: PodSpec, secrets: string, directory: string): Promise<void> {
  for (const { name, secret: { secretName, items } } of volumes) {
    const keys = [...Deno.readDirSync(`${secrets}/${secretName}`)].map((file) => file.name);
    for (const { key, path } of items ?? keys.map((each) => ({ key: each, path: each }))) {
      await Deno.mkdir(`${directory}/${name}/${path}`.replace(/[^/]*$/, ""), { recursive: true });
      await Deno.copyFile(`${secrets}/${secretName}/${key}`, `${directory}/${name}/${path}`);
    }
  }
}

/** Expands variables like Kubernetes: `$(NAME)` is a variable, and `$$` is a literal dollar sign. */
export function expand(text: string, variables: Readonly<Record<string, string>>): string {
  return text.replace(/\$\$|\$\((\w+)\)/g, (all, name) => all === "$$" ? "$" : variables[name] ?? all);
}

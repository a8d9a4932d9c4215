/**
 * A minimal container runtime that understands the Containerfile from `walraft service`. It changes mounts and
 * network interfaces, so it must run in the private namespaces that `containers_soak.ts` creates.
 */
import assert from "node:assert/strict";
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";

export interface Container {
  /** The container's machine has the address 10.0.0.`machine`. */
  readonly machine: number;
  /** Pairs of machine port and container port. If undefined, the container uses the machine's network. */
  readonly published: readonly (readonly [number, number])[] | undefined;
  readonly mounts: readonly {
    readonly source: string;
    readonly target: string;
    readonly isReadOnly: boolean;
  }[];
  /** Replaces the image's CMD. */
  readonly args?: readonly string[];
}

export interface Image {
  readonly root: string;
  /** The command prefix that switches to the image's root directory, user and environment. */
  readonly enter: readonly string[];
  readonly entrypoint: readonly string[];
  readonly command: readonly string[];
}

const PATH = "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/** Runs a shell script with positional arguments and returns its output. Throws if any command fails. */
export async function shell(script: string, ...args: readonly string[]): Promise<string> {
  const { success, stdout } = await new Deno.Command("sh", {
    args: ["-ec", script, "sh", ...args],
    stderr: "inherit",
  }).output();
  assert.ok(success, `${script} failed with the arguments ${args.join(" ")}`);
  return new TextDecoder().decode(stdout);
}

/** Creates the network that connects the machines. It has no route to any other network. */
export async function createNetwork(): Promise<void> {
  await shell(`mount -t tmpfs tmpfs /run
    ip link set lo up
    echo 1 > /proc/sys/net/ipv4/ip_forward
    ip link add name lan type bridge
    ip address add 10.0.0.254/24 dev lan
    ip address add 172.17.0.254/24 dev lan
    ip link set lan up`);
}

/** Runs the instructions of a Containerfile. The host's programs, mounted read-only, replace the base image. */
export async function buildImage(containerfile: string, context: string, root: string): Promise<Image> {
  await shell(
    `mkdir "$1"; cd "$1"
    mkdir etc home dev proc local; mkdir -m 1777 tmp
    for name in usr bin sbin lib lib64; do
      if [ -h "/$name" ]; then cp -P "/$name" .
      elif [ -d "/$name" ]; then mkdir "$name"; mount --bind -o ro "/$name" "$name"; fi
    done
    mount --bind local usr/local/bin
    mount -t proc proc proc
    for name in null urandom; do touch "dev/$name"; mount --bind "/dev/$name" "dev/$name"; done
    touch etc/group etc/hosts
    echo root:x:0:0::/root:/bin/sh > etc/passwd
    echo "UID_MAX 60000" > etc/login.defs
    echo 'hosts: files' > etc/nsswitch.conf`,
    root,
  );
  const environment = [PATH];
  const settings = new Map([["USER", "0:0"]]);
  const enter = () => ["chroot", `--userspec=${settings.get("USER")}`, root, "env", "-i", ...environment];
  for (
    const [, name = "", text = ""] of containerfile.replaceAll("\\\n", "").matchAll(/^([^#\s]+) (.*)$/gm)
  ) {
    if (name === "RUN") await shell('exec "$@"', ...enter(), "sh", "-c", text);
    else if (name === "ENV") environment.push(text);
    else if (name === "COPY") {
      // An option would need BuildKit. A downloaded file is not executable.
      const [, source, target] = /^(\w\S*) (\S+)$/.exec(text) ?? assert.fail(text);
      await shell('install -m 644 "$@"', `${context}/${source}`, `${root}${target}`);
    } else {
      assert.match(name, /^(FROM|USER|VOLUME|ENTRYPOINT|CMD)$/);
      settings.set(name, text);
    }
  }
  return {
    root,
    enter: enter(),
    entrypoint: JSON.parse(settings.get("ENTRYPOINT")!),
    command: commandOf(containerfile),
  };
}

export function commandOf(containerfile: string): string[] {
  return JSON.parse(/^CMD (.*)$/m.exec(containerfile)![1]!);
}

/** Starts a container in its own network and mount namespaces. */
export async function startContainer(image: Image, container: Container): Promise<Deno.ChildProcess> {
  const { machine, published, mounts, args = image.command } = container;
  const network = published === undefined ? "10.0.0" : "172.17.0";
  await shell(
    `ip netns add "node$1"
    ip link add name "veth$1" type veth peer name eth0 netns "node$1"
    ip link set "veth$1" master lan up
    ip -n "node$1" address add "$2.$1/24" dev eth0
    ip -n "node$1" link set lo up
    ip -n "node$1" link set eth0 up
    ip -n "node$1" route add default via "$2.254"`,
    String(machine),
    network,
  );
  if (published !== undefined) await publish(`10.0.0.${machine}`, `${network}.${machine}`, published);
  const script = `while [ "$1" != -- ]; do
      mkdir -p "$(dirname "$2")"
      if [ -d "$1" ]; then mkdir -p "$2"; else touch "$2"; fi
      mount --bind -o "$3" "$1" "$2"
      shift 3
    done
    shift; exec "$@"`;
  const binds = mounts.flatMap((
    { source, target, isReadOnly },
  ) => [source, image.root + target, isReadOnly ? "ro" : "rw"]);
  const command = [...image.enter, ...image.entrypoint, ...args];
  // `ip netns exec` also creates a mount namespace.
  return new Deno.Command("ip", {
    args: ["netns", "exec", `node${machine}`, "sh", "-ec", script, "sh", ...binds, "--", ...command],
    stdin: "null",
  }).spawn();
}

/** Creates the address `from` and forwards only the listed ports to `to`, as Docker's proxy does. */
export async function publish(
  from: string,
  to: string,
  ports: NonNullable<Container["published"]>,
): Promise<void> {
  await shell('ip address add "$1/32" dev lan', from);
  for (const [outer, inner] of ports) {
    createServer((client) => {
      const server = connect(inner, to);
      // A connection error only closes both sockets.
      pipeline(client, server, client, () => {});
    }).listen(outer, from);
  }
}

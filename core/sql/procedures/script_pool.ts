/** Lets the scripts of many databases take turns in a few sandboxes. See "Sharing code" in README.md. */
import { assertDefined } from "../../base/assert.ts";
import { LIMITS } from "../../base/limits.ts";
import { type MemoryChanges, MemoryImage, stateBytes } from "./memory_image.ts";
import type { Sandbox } from "./quickjs.ts";
import { type Script, ScriptError, type ScriptHost, type ScriptRuntime } from "./script_engine.ts";

/** A running procedure can deploy a module, whose trial run needs a second sandbox. */
const SANDBOXES_MIN = 2;
/**
 * Swaps reuse one sandbox, whose memory is therefore in the CPU cache. After this many swaps, the least
 * recently used sandbox takes that role, so that busy scripts displace idle ones.
 */
const SWAPS_PER_TURN = 64;

/** A module as it was immediately after loading. */
interface ModuleImage {
  readonly image: MemoryImage;
  /** See `LoadedCode`. */
  readonly entry: number;
  readonly isRepeatable: boolean;
}

/** One session's script. It is in a sandbox, saved, or closed. */
interface ScriptState {
  readonly codeId: string | undefined;
  sandbox?: Sandbox | undefined;
  /** Outdated while the script is in a sandbox, but its buffer is reused. */
  changes?: MemoryChanges | undefined;
  /** The image that `changes` applies to. Set only while the script is saved. */
  base?: MemoryImage | undefined;
}

export class ScriptPool implements ScriptRuntime {
  readonly #openSandbox: () => Promise<Sandbox>;
  readonly #bytesMax: number;
  /** Each sandbox and its occupant, least recently used first. */
  readonly #sandboxes = new Map<Sandbox, ScriptState | undefined>();
  readonly #modules = new Map<string, ModuleImage>();
  /**
   * The sizes of saved scripts and of images (by code ID), least recently used first. An image always follows
   * the scripts that depend on it.
   */
  readonly #copies = new Map<ScriptState | string, number>();
  #copyBytes = 0;
  #sandboxBytes = 0;
  /** A sandbox without a module. All sandboxes start with the same layout. */
  #blank: MemoryImage | undefined;
  #turn: { readonly sandbox: Sandbox; swapsLeft: number } | undefined;
  isReady = false;
  needsUpkeep = true;

  /** @param bytesMax the sandboxes can take half of this, and images and saved scripts the remainder */
  constructor(openSandbox: () => Promise<Sandbox>, bytesMax: number) {
    this.#openSandbox = openSandbox;
    this.#bytesMax = bytesMax;
  }

  get isOpen(): boolean {
    return this.#sandboxes.size >= SANDBOXES_MIN;
  }

  /** The last two sandboxes can exceed their half. The excess is statement memory, which has its own limit. */
  get keptBytes(): number {
    return Math.min(this.#sandboxBytes, this.#bytesMax / 2) + this.#copyBytes;
  }

  /** Drops spent and surplus sandboxes, and adds a vacant one if it fits. */
  async prepare(): Promise<void> {
    const sandboxes = this.#sandboxes;
    for (const sandbox of sandboxes.keys()) if (sandbox.isSpent) this.#drop(sandbox);
    this.#dropSurplus();
    while (sandboxes.size < SANDBOXES_MIN || this.#wantsSandbox()) {
      const sandbox = await this.#openSandbox();
      this.#blank ??= new MemoryImage(sandbox.memory);
      sandboxes.set(sandbox, undefined);
      this.#sandboxBytes += sandbox.residentBytes;
    }
    this.#evictCopies();
    this.isReady = true;
    this.needsUpkeep = false;
  }

  /** @param exempt a sandbox that is kept, and does not count toward the limit */
  #dropSurplus(exempt?: Sandbox): void {
    const bytesMax = this.#bytesMax / 2 + (exempt?.residentBytes ?? 0);
    for (const sandbox of this.#sandboxes.keys()) {
      if (this.#sandboxBytes <= bytesMax || this.#sandboxes.size <= SANDBOXES_MIN) return;
      if (sandbox !== exempt && !sandbox.isRunning) this.#drop(sandbox);
    }
  }

  #wantsSandbox(): boolean {
    const { size } = this.#sandboxes;
    // Leave space for two of average size, so that the new sandbox is not dropped as soon as it is used.
    return size < LIMITS.procedureMemoriesMax && this.#vacant() === undefined &&
      this.#sandboxBytes / size * (size + 2) <= this.#bytesMax / 2;
  }

  clear(): void {
    for (const state of this.#sandboxes.values()) if (state !== undefined) this.#close(state);
    for (const sandbox of this.#sandboxes.keys()) this.#drop(sandbox);
    this.#evictCopies(0);
    this.isReady = this.needsUpkeep = false;
  }

  start(codeId: string, host: ScriptHost): Script | undefined {
    const module = this.#modules.get(codeId);
    if (!module?.isRepeatable) return undefined;
    this.#keep(codeId, module.image.byteLength);
    const state = { codeId };
    this.#enter(state, module.image).seedRandom();
    return this.#scriptOf(state, module.entry, host);
  }

  load(code: string, host: ScriptHost, codeId?: string): Script {
    const state = { codeId };
    const sandbox = this.#enter(state, this.#blank!);
    try {
      const loaded = sandbox.load(code, host);
      const fits = stateBytes(sandbox.memory) <= Math.min(LIMITS.moduleImageBytesMax, this.#bytesMax / 2);
      if (codeId !== undefined && fits && !this.#modules.has(codeId)) {
        const image = new MemoryImage(sandbox.memory);
        this.#modules.set(codeId, { ...loaded, image });
        this.#keep(codeId, image.byteLength);
      }
      return this.#scriptOf(state, loaded.entry, host);
    } catch (error) {
      this.#close(state);
      throw error;
    } finally {
      this.#afterUse(sandbox);
    }
  }

  #scriptOf(state: ScriptState, entry: number, host: ScriptHost): Script {
    return {
      isClosed: () => state.sandbox === undefined && state.base === undefined,
      close: () => this.#close(state),
      run: (name, input, caller) => {
        const sandbox = state.sandbox ?? this.#enter(state, state.base);
        try {
          return sandbox.run(entry, caller === undefined ? [name, input] : [name, input, caller], host);
        } finally {
          if (!sandbox.isIntact) this.#close(state);
          this.#afterUse(sandbox);
        }
      },
    };
  }

  /** Moves a script into a sandbox. */
  #enter(state: ScriptState, image: MemoryImage | undefined): Sandbox {
    if (image === undefined) throw new ScriptError("The script is closed");
    this.#forget(state);
    const vacant = this.#vacant();
    const sandbox = vacant ?? this.#nextToSwap();
    if (vacant === undefined) this.#vacate(sandbox);
    else this.needsUpkeep = true;
    sandbox.restore(image, state.changes);
    this.#sandboxes.set(sandbox, state);
    state.sandbox = sandbox;
    state.base = undefined;
    return sandbox;
  }

  #vacant(): Sandbox | undefined {
    for (const [sandbox, state] of this.#sandboxes) if (state === undefined) return sandbox;
    return undefined;
  }

  #nextToSwap(): Sandbox {
    if (this.#turn === undefined || this.#turn.sandbox.isRunning || --this.#turn.swapsLeft === 0) {
      const oldest = this.#sandboxes.keys().find(({ isRunning }) => !isRunning);
      this.#turn = { sandbox: assertDefined(oldest, "an idle sandbox"), swapsLeft: SWAPS_PER_TURN };
    }
    return this.#turn.sandbox;
  }

  /** Saves the sandbox's occupant, or closes it if it is too large to save. */
  #vacate(sandbox: Sandbox): void {
    const state = this.#sandboxes.get(sandbox);
    if (state === undefined) return;
    const { codeId, changes: outdated } = state;
    const image = codeId === undefined ? undefined : this.#modules.get(codeId)?.image;
    const base = image ?? this.#blank!;
    this.#close(state);
    if (stateBytes(sandbox.memory) - base.byteLength > LIMITS.procedureSavedGrowthBytesMax) {
      // Restarting such a script is slow, so two of them must not keep displacing each other.
      this.#turn = undefined;
      return;
    }
    state.base = base;
    state.changes = base.changesIn(sandbox.memory, outdated?.bytes);
    this.#keep(state, state.changes.bytes.length);
    if (image !== undefined) this.#keep(codeId!, image.byteLength);
  }

  #afterUse(sandbox: Sandbox): void {
    const state = this.#sandboxes.get(sandbox);
    this.#sandboxes.delete(sandbox);
    this.#sandboxes.set(sandbox, state);
    const grownBytes = sandbox.measureGrowth();
    this.#sandboxBytes += grownBytes;
    // One request can call many modules, and `prepare` runs only between requests.
    if (grownBytes > 0) this.#dropSurplus(sandbox);
    if (sandbox.isSpent) this.isReady = false;
    if (grownBytes > 0 || !this.isReady) this.needsUpkeep = true;
    this.#evictCopies();
  }

  #drop(sandbox: Sandbox): void {
    this.#vacate(sandbox);
    this.#sandboxes.delete(sandbox);
    this.#sandboxBytes -= sandbox.residentBytes;
    this.#turn = undefined;
  }

  #close(state: ScriptState): void {
    if (state.sandbox !== undefined) this.#sandboxes.set(state.sandbox, undefined);
    state.sandbox = state.base = state.changes = undefined;
    this.#forget(state);
  }

  #keep(copy: ScriptState | string, bytes: number): void {
    this.#forget(copy);
    this.#copies.set(copy, bytes);
    this.#copyBytes += bytes;
  }

  #forget(copy: ScriptState | string): void {
    this.#copyBytes -= this.#copies.get(copy) ?? 0;
    this.#copies.delete(copy);
  }

  #evictCopies(bytesMax: number = this.#bytesMax): void {
    while (this.keptBytes > bytesMax) {
      const oldest = this.#copies.keys().next().value!;
      this.#forget(oldest);
      if (typeof oldest === "string") this.#modules.delete(oldest);
      else this.#close(oldest);
    }
  }
}

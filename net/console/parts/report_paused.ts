import { report } from "./messages.ts";

export function reportPaused(name: string): void {
  report(`${name} is paused, so it runs no timers or jobs. To resume it, run walraft resume ${name}`);
}

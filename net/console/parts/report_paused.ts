import { report } from "./messages.ts";

export function describePaused(name: string): string {
  return `${name} is paused, so it runs no timers or jobs. To resume it, run walraft resume ${name}`;
}

export function reportPaused(name: string): void {
  report(describePaused(name));
}

/** Waits for a state of another process, which has no event. */
import { setInterval } from 'node:timers/promises'

export async function waitFor(what: string, holds: () => Promise<boolean>): Promise<void> {
  for await (const deadline of setInterval(100, Date.now() + 180_000)) {
    if (await holds()) return
    if (Date.now() > deadline) throw new Error(`Waited in vain for ${what}.`)
  }
}

/** Cooperative scheduling for the start of a peer in a page, and of its connections. */
import { afterTurn } from './after-turn.ts'

let lastTask: Promise<void> = Promise.resolve()

/**
 * Lets a page draw between two steps, which together would hold it for over 50 ms. Each caller goes
 * on in a task of its own. jsdom draws nothing, and the channel would keep its process alive.
 */
export function nextTask(): Promise<void> {
  if ('indexedDB' in globalThis) lastTask = lastTask.then(() => new Promise<void>(afterTurn))
  return lastTask
}

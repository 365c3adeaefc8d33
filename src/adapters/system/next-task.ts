/** Cooperative scheduling for the start of a peer in a page. */
import { afterTurn } from './after-turn.ts'

/**
 * Lets a page draw between two steps of a start, which together would hold it for over 50 ms. jsdom
 * draws nothing, and the channel would keep its process alive.
 */
export async function nextTask(): Promise<void> {
  if ('indexedDB' in globalThis) await new Promise<void>(afterTurn)
}

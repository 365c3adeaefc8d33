/** Cooperative scheduling for the start of a peer in a page, and of its connections. */

const waiting: (() => void)[] = []
let channel: MessageChannel | undefined

/**
 * Lets a page draw between two steps, which together would hold it for over 50 ms. Unlike with
 * `afterTurn`, each caller goes on in a task of its own.
 *
 * Where there is no IndexedDB, as in jsdom, it resolves at once. jsdom draws nothing, and the open
 * `MessageChannel` would keep its process alive.
 */
export async function nextTask(): Promise<void> {
  if (!('indexedDB' in globalThis)) return
  channel ??= new MessageChannel()
  channel.port1.onmessage ??= () => waiting.shift()?.()
  channel.port2.postMessage(undefined)
  await new Promise<void>(resolve => waiting.push(resolve))
}

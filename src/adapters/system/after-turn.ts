/**
 * Runs a function after the current task of a page, so that all work of that task can share a
 * write.
 */

const waiting: (() => void)[] = []
let channel: MessageChannel | undefined

/**
 * A message to oneself is the one macrotask that browsers neither delay nor throttle in hidden
 * tabs.
 */
export function afterTurn(run: () => void): void {
  channel ??= openChannel()
  waiting.push(run)
  if (waiting.length === 1) channel.port2.postMessage(undefined)
}

function openChannel(): MessageChannel {
  const opened = new MessageChannel()
  opened.port1.onmessage = () => {
    for (const run of waiting.splice(0)) run()
  }
  return opened
}

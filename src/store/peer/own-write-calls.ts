/**
 * Lets code see each write that this tab begins. It wraps `engineLink.call`, through which every
 * call goes to the peer's engine, wherever that runs.
 */
import type { CallName } from './service/call-table.ts'
import type { EngineLink } from './service/engine-link.ts'

type Call = (name: CallName, caller: unknown, ...input: readonly unknown[]) => unknown

const writeCalls: ReadonlySet<CallName> = new Set(['put', 'delete', 'update', 'batch', 'clear'])

/**
 * `began` gets the call's `target`, which is its key, or the keys of a batch, or the lists of
 * `clear`. It sees the `answer` before the caller does.
 */
export function onOwnWrites(
  engineLink: EngineLink,
  began: (name: CallName, target: unknown, answer: Promise<unknown>) => void
): void {
  const call = engineLink.call.bind(engineLink) as Call
  const reporting: Call = (name, caller, ...input) => {
    const answer = call(name, caller, ...input)
    if (writeCalls.has(name)) began(name, input[0], answer as Promise<unknown>)
    return answer
  }
  Object.assign(engineLink, { call: reporting })
}

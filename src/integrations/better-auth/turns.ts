/** Lines in which the work of one peer takes turns. */
import { StoreError } from '../../dynamo/core/errors.ts'
import { agreeCallsMax } from '../../dynamo/core/limits.ts'

interface Line {
  last: Promise<unknown>
  length: number
}

const linesByPeer = new WeakMap<object, Map<string, Line>>()

/** Begins the work when all earlier work of the line with this name has ended. */
export async function inTurn<Result>(
  peer: object,
  name: string,
  work: (hasWaited: boolean) => Promise<Result>
): Promise<Result> {
  const lines = linesByPeer.get(peer) ?? new Map<string, Line>()
  linesByPeer.set(peer, lines)
  const line = lines.get(name) ?? { last: Promise.resolve(), length: 0 }
  if (line.length >= agreeCallsMax)
    throw new StoreError(
      'ERR_OVERLOADED',
      `${agreeCallsMax} calls wait for these accounts already. Try again in a moment.`
    )
  const hasWaited = line.length > 0
  const begin = (): Promise<Result> => work(hasWaited)
  const working = line.last.then(begin, begin)
  lines.set(name, Object.assign(line, { last: working, length: line.length + 1 }))
  try {
    return await working
  } finally {
    if (--line.length === 0) lines.delete(name)
  }
}

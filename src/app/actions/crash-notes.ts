/**
 * An input can make `decide` end its process, or keep it busy until it is killed. The next back end
 * would take the same action and end too, and no user would get an answer. A count in memory does
 * not survive that, so a back end writes a note before it calls `decide`, and deletes it
 * afterwards.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { crashNotesKey } from '../keys/action-keys.ts'
import { majorityOf, type ProposerDeps } from '../agree/paxos.ts'

/** Notes cost three requests, so they begin only when an action has needed that many rounds. */
export const roundsWithoutNotes = 3
const notesMax = 5

export class CrashNotes {
  readonly #deps: ProposerDeps
  readonly #key: string
  readonly #expiresAt: number

  constructor(deps: ProposerDeps, action: string, expiresAt: number) {
    this.#deps = deps
    this.#key = crashNotesKey(action)
    this.#expiresAt = expiresAt
  }

  /** True if so many calls have not ended that no further one may begin. Each note is a sibling. */
  async areTooMany(): Promise<boolean> {
    const { peer, signal } = this.#deps
    const { values } = await peer.get(this.#key, { ...majorityOf(peer).read, signal })
    return values.length >= notesMax
  }

  async around<Result>(call: () => Promise<Result>): Promise<Result> {
    const { peer } = this.#deps
    const { write } = majorityOf(peer)
    // Without a signal, because a back end that is being stopped must delete its note too.
    const { context } = await peer.put(this.#key, null, '', {
      ...write,
      expiresAt: this.#expiresAt
    })
    try {
      return await call()
    } finally {
      await peer.delete(this.#key, context, write)
    }
  }
}

export function unended(): StoreError {
  return new StoreError(
    'ERR_USAGE',
    `${notesMax} calls of decide have not ended. This action may be what crashes the back ends, ` +
      'and it is refused unless one of those calls ends.'
  )
}

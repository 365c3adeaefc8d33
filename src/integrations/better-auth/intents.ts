/**
 * Intent records, for the crash recovery of the Better Auth adapter. Before a row of one of its
 * tables changes, a record is stored that says what must be cleaned up after it. No read depends on
 * these records. They only keep a crash from leaving stale index entries, or the passkeys of a
 * deleted user, for ever.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { accountRemovalMark, signUpMark } from '../../app/keys/removal-keys.ts'
import { majorityOf } from '../../app/agree/paxos.ts'
import { itemsOf, listOf, type Key, type Store } from './store.ts'

export interface Intent {
  readonly table: string
  readonly id: string
  /**
   * The index entries that may be stale after the change, such as that of a user's old email
   * address. The clean-up deletes those that the row does not need.
   */
  readonly entries: readonly Key[]
  /**
   * Only for a removal: the row's values that foreign keys refer to, such as a user's id. Once the
   * row is gone, the clean-up finds the rows that depend on it by these values.
   */
  readonly referred: Readonly<Record<string, unknown>>
}

/**
 * The kind of a change, which is its priority. A server whose disk fills up refuses sign-ups first,
 * and removals last. So that the server can tell the kinds apart, a sign-up's intent record has
 * `signUpMark` in its key, and a removal's has `accountRemovalMark` at the end of its value. That
 * mark is whitespace, so the value stays valid JSON.
 */
export type Purpose = 'sign-up' | 'change' | 'removal'

/** An intent record of this age belongs to a change that was interrupted. */
export const abandonedAfterMs = 3_600_000

/** Stores the intent record, and returns a function that deletes it. */
export async function writeIntent(
  store: Store,
  intent: Intent,
  purpose: Purpose
): Promise<() => Promise<unknown>> {
  const { peer, environment } = store
  const { write } = majorityOf(peer)
  const id = (purpose === 'sign-up' ? signUpMark : '') + toHex(environment.randomBytes(12))
  const key = [intentsList(store), id] as const
  const text = JSON.stringify(intent) + (purpose === 'removal' ? accountRemovalMark : '')
  const { context } = await peer.put(key, null, text, write)
  return () => peer.delete(key, context, write)
}

/** Cleans up after each interrupted change, and then deletes its intent record. */
export async function finishAbandoned(
  store: Store,
  cleanUp: (intent: Intent) => Promise<void>
): Promise<void> {
  const { peer, environment } = store
  for await (const { itemText = '', siblings, context } of itemsOf(store, intentsList(store))) {
    const { text, wallTimeMs = 0 } = siblings.find(({ value }) => value) ?? {}
    if (text === undefined || wallTimeMs + abandonedAfterMs > environment.wallMs()) continue
    await cleanUp(JSON.parse(text) as Intent)
    await peer.delete([intentsList(store), itemText], context, majorityOf(peer).write)
  }
}

const intentsList = (store: Store): string => listOf(store, '@notes')

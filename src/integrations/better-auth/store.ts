/**
 * The storage port of the Better Auth adapter: the peer calls that it needs, the names of the lists
 * that hold its tables, and a paged prefix scan.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { accountsPrefix } from '../../dynamo/core/members/grants.ts'
import type { Context } from '../../store/api/keys.ts'
import type { Peer } from '../../store/api/peer.ts'
import type {
  GetOptions,
  GetResult,
  PutOptions,
  PutResult,
  RangeEntry,
  RangeOptions,
  WriteOptions
} from '../../store/api/requests.ts'
import type { Environment } from '../../store/support/environment.ts'
import { majorityOf, oneReplica, type Majority } from '../../app/agree/paxos.ts'
import { withMutex } from './peer-mutex.ts'

export type Key = readonly [list: string, item: string]
export type Item = Pick<RangeEntry, 'itemText' | 'siblings' | 'context'>

/** A `Peer` implements this, and so does a command's connection to the cluster. */
export interface AccountsPeer extends Pick<Peer, 'ring'> {
  get(key: Key, options: GetOptions): Promise<GetResult>
  put(key: Key, context: Context | null, value: string, options: PutOptions): Promise<PutResult>
  delete(key: Key, context: Context, options: WriteOptions): Promise<unknown>
  range(
    list: string,
    options: RangeOptions
  ): Promise<{ readonly entries: readonly Item[]; readonly next: Uint8Array | undefined }>
}

export interface Store {
  readonly peer: AccountsPeer
  readonly environment: Environment
  /** Which of the app's sets of accounts this is. */
  readonly name: string
  /**
   * True for the read-only view of a server that is cut off from the others (island mode). It asks
   * only its own replica.
   */
  readonly isLocal?: boolean
}

export const readQuorumOf = ({ peer, isLocal }: Store): Majority['read'] =>
  isLocal === true ? oneReplica : majorityOf(peer).read

export const defaultName = 'main'
/**
 * The most range reads at a time. After a deploy, all tabs present their sessions at once, and a
 * server would refuse so many reads.
 */
const concurrentRangesMax = 16

export function checkedName(name: string): string {
  if (/^[\w-]{1,40}$/.test(name)) return name
  throw new StoreError(
    'ERR_OPTIONS',
    'The name of a set of accounts must have 1 to 40 letters, digits, hyphens or underscores.'
  )
}

export const listOf = ({ name }: Store, ...parts: readonly string[]): string =>
  accountsPrefix + [name, ...parts].join(':')

/** The items of a list, or those that begin with `group` and a slash. */
export async function* itemsOf(store: Store, list: string, group?: string): AsyncIterable<Item> {
  const { peer, environment } = store
  // Each scan takes one of `concurrentRangesMax` mutexes at random, which together act as a
  // semaphore.
  const [randomByte = 0] = environment.randomBytes(1)
  // The range ends at `GROUP0`, because `0` is the character after the slash.
  const to = group && `${group}0`
  let from: string | Uint8Array | undefined = group && `${group}/`
  do {
    const options: RangeOptions = { ...readQuorumOf(store), from, to, limit: 500 }
    const page = await withMutex(peer, `range ${randomByte % concurrentRangesMax}`, () =>
      peer.range(list, options)
    )
    yield* page.entries
    from = page.next
  } while (from !== undefined)
}

/**
 * `serveUsers`: the workflow that erases a user. It locks her out, revokes her tickets (access
 * tokens), waits for her last writes, and deletes her data. A second pass an hour later, the
 * *sweep*, deletes late uploads. Each request is an *order* in a durable queue, so any back end
 * resumes it after a crash (`order-worker.ts`).
 *
 * The *lockout* is a stored key that marks a user as erased, and keeps her from logging in.
 * `entries` is an option of `erase`. If it is true, the entries that she has written in teams and
 * in public collections are deleted too.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import { backedUp } from '../../store/extension/hooks.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { pause } from '../../store/support/pause.ts'
import { abortOnStop } from '../runtime/stopping.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { utf8, utf8Bytes } from '../../store/support/text.ts'
import { mustBeUser } from '../../store/support/user-name.ts'
import { majorityOf } from '../agree/paxos.ts'
import { groupBytesMax } from '../../files/reference.ts'
import type { InnerFilesHandler } from '../files/server/handler.ts'
import type { InnerSessionHandler } from '../session/handler.ts'
import { eraseGroup, lastWritesMs, type NamesUnder } from '../members/erasing.ts'
import { hashOf } from '../model/ids.ts'
import type { InnerTeamServer } from '../teams/team-server.ts'
import { prepareToLeave } from '../members/user-leaving.ts'
import { accountErasersOf } from './account-erasers.ts'
import { fileHooksOf } from './entry-files.ts'
import { EntryLocks } from './entry-locks.ts'
import { OrderWorker } from './order-worker.ts'
import { erasedKey, lockoutIn, type Lockout, type Order } from '../members/erasure-orders.ts'
import type { Erasure, ServeUsersOptions, UserServer } from '../members/erasure-types.ts'
import { UserData } from './user-data.ts'

/** An upload that is under way, or a URL that S3 has signed, may bring a file after the erasure. */
const sweepAfterMs = 3_600_000

export function serveUsersOn(
  namesUnder: NamesUnder,
  peer: Peer,
  options: ServeUsersOptions
): UserServer {
  mustBeValid(options)
  const { onErase, onError = print } = options
  const sessions = options.sessions as InnerSessionHandler<never>
  const files = options.files as InnerFilesHandler | undefined
  const { memberships, enforcement } = (options.teams ?? {}) as Partial<InnerTeamServer>
  const lifetime = abortOnStop(peer)
  const { signal } = lifetime
  const dependencies = { peer, namesUnder, files, memberships, counts: enforcement?.counts, signal }
  const isErased = async (user: string, quorum = {}): Promise<boolean> =>
    (await peer.get(erasedKey(user), quorum)).values.length > 0
  // Each login checks the lockout. That read does not insist on a majority of the owners, so that a
  // user who is known here can still log in during an outage.
  sessions.keepOut(isErased)
  const entryLocks = EntryLocks.of(peer)
  fileHooksOf(peer).files = files

  /** Erases the data under a prefix. The app's `onErase` gets this function as `eraseGroup`. */
  async function erasePrefix(prefix: string): Promise<void> {
    // `cart:${id}` with an empty id must not erase the carts of all users.
    const endsInName = typeof prefix === 'string' && /[^:/]$/.test(prefix)
    if (!endsInName)
      throw new StoreError('ERR_OPTIONS', 'eraseGroup needs a text that ends in neither : nor /.')
    const mayHaveFiles = utf8Bytes(prefix) <= groupBytesMax
    const erasing = { ...dependencies, files: mayHaveFiles ? files : undefined }
    await eraseGroup(peer, prefix, erasing, { pastSlash: false })
  }

  async function eraseAccounts(user: string): Promise<void> {
    for (const eraseAccount of accountErasersOf(peer).values()) await eraseAccount(user)
  }

  async function erase(order: Order): Promise<Erasure> {
    const { user, entries } = order
    const { read, write } = majorityOf(peer)
    const data = new UserData(dependencies, user, entries)
    await data.mustBeReachable()
    const lock: Lockout = { entries, private: [...(memberships?.rules.private.keys() ?? [])] }
    // The lockout is merged with those of earlier erasures, so that it never covers less than they do.
    const mergedLockout = (old: readonly Uint8Array[]): string =>
      JSON.stringify(lockoutIn([...old, utf8(JSON.stringify(lock))]))
    await peer.update(erasedKey(user), mergedLockout, { ...read, ...write, signal })
    // This ends the tickets of all her devices. The lockout keeps them from getting new ones.
    await sessions.renew(user)
    // Once the continuous backup has the order and the lockout, a restored back end erases her
    // again.
    await backedUp(peer)
    // Writes that her devices have sent already must arrive before the deletion, or they would
    // stay.
    await pause(realEnvironment, lastWritesMs, signal)
    const erasure = await data.survey()
    await onErase?.(user, { eraseGroup: erasePrefix })
    // The account goes after `onErase`, which may need her address, as for a mailing list.
    await eraseAccounts(user)
    await data.erase()
    await entryLocks.purgeDisks()
    const dueAt = Math.ceil(realEnvironment.wallMs()) + sweepAfterMs
    await worker.store(`${hashOf(user)}:${entries}`, { type: 'sweep', user, entries, dueAt })
    return erasure
  }

  /** Lets an erased user log in again, and cancels her sweep, which would delete her new data. */
  async function readmit(user: string): Promise<undefined> {
    const { read, write } = majorityOf(peer)
    const orders = await worker.ordersFor(user)
    if (orders.some(([, { type }]) => type === 'erase'))
      throw new StoreError(
        'ERR_CONFLICT',
        'This user is being erased. Try again when that is done.'
      )
    if (!(await isErased(user, read))) return
    for (const [id, { type }] of orders) if (type === 'sweep') await worker.remove(id)
    // The id of a team that Ada creates begins with her hash and her *generation*, an epoch number.
    // Her ticket grants her all teams with that prefix, so that she can create one offline
    // (`../model/ids.ts`). The erasure has deleted her generation. If it began again at its first
    // value, her new ticket would cover the teams that she created before the erasure. So the new
    // generation is taken from the clock.
    await memberships?.endGeneration(user, Math.floor(realEnvironment.wallMs() / 1000))
    await peer.delete(erasedKey(user), null, { ...write, force: true })
  }

  async function carryOut(order: Order): Promise<Erasure | undefined> {
    const { type, user, entries } = order
    switch (type) {
      case 'preview':
        return new UserData(dependencies, user, entries).survey()
      case 'erase':
        return erase(order)
      case 'sweep':
        if (await isErased(user, majorityOf(peer).read)) {
          // The erasure may have run in a script that had not opened the accounts.
          await eraseAccounts(user)
          await new UserData(dependencies, user, entries).erase()
          // The erasure's report, which names her teams, was stored after the first compaction.
          await entryLocks.purgeDisks()
        }
        return undefined
      case 'readmit':
        return readmit(user)
    }
  }

  const report = (failure: unknown): void => void (async () => onError(failure))().catch(print)
  const worker = new OrderWorker({ peer, signal, carryOut, onError: report })
  return {
    erase: async (user, given) => {
      mustBeUser(user)
      const reader = new OptionReader('erase options', given, ['entries', 'dryRun', 'force'])
      const entries = reader.boolean('entries', false)
      const isDry = reader.boolean('dryRun', false)
      const isForced = reader.boolean('force', false)
      reader.finish()
      const data = new UserData(dependencies, user, entries)
      if (isDry) return data.survey()
      await data.mustBeReachable()
      // Each of her teams must first agree that it can do without her. Otherwise a team's two
      // admins could be erased at once, each seeing that the other remains. The teams are not asked
      // with `force`, or if she is locked out already, because this call then repeats an erasure
      // that has begun.
      if (memberships !== undefined && !isForced && !(await isErased(user)))
        await prepareToLeave(memberships, user)
      return (await worker.run({ type: 'erase', user, entries })) as Erasure
    },
    isErased: async user => {
      mustBeUser(user)
      return isErased(user, majorityOf(peer).read)
    },
    readmit: async user => {
      mustBeUser(user)
      await readmit(user)
    },
    stop: () => lifetime.abort()
  }
}

function mustBeValid(options: ServeUsersOptions): void {
  const names = ['sessions', 'files', 'teams', 'onErase', 'onError']
  const reader = new OptionReader('serveUsers options', options, names)
  // Each row has an option, a property that proves its origin, and the function that must make it.
  const origins = [
    ['sessions', 'keepOut', 'sessionHandler'],
    ['files', 'filesOf', 'filesHandler'],
    ['teams', 'memberships', 'serveTeams']
  ] as const
  for (const [name, property, maker] of origins) {
    const given = reader.get(name)
    if ((given !== undefined || name === 'sessions') && !(property in Object(given)))
      reader.problem('ERR_OPTIONS', `${name} must be a result of ${maker}`)
  }
  for (const name of ['onErase', 'onError'])
    if (typeof (reader.get(name) ?? print) !== 'function')
      reader.problem('ERR_OPTIONS', `${name} must be a function`)
  reader.finish()
}

function print(error: unknown): void {
  // oxlint-disable-next-line no-console -- Nobody else would learn that a user's data is still there.
  console.error('dynamesh: erasing a user has failed, and is tried again:', error)
}

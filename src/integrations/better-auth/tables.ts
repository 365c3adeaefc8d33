/**
 * Relational tables on the key-value store, with unique constraints and foreign keys, for the
 * queries of Better Auth. No transaction spans two rows, so the order of the writes keeps the
 * tables consistent. `README.md` has the design.
 *
 * Each row is a *register*, which is one key that changes by Paxos (`register.ts`). To *fence* a
 * row is to read it and to outbid any change that is under way, by a higher Paxos ballot. That
 * change then either shows in the read, or must begin again. An *index entry* is a further key that
 * leads from a field's value to a row (`indexes.ts`). An *intent record* says what to clean up if a
 * crash interrupts a change (`intents.ts`).
 *
 * Every insert, update and removal goes through `#write`, in these steps:
 *
 * 1. Store the intent record, if a crash could leave something to clean up. That is not so for a
 *    row that expires, or for an update that touches no index entry (`needsIntentRecord`).
 * 2. Write the new index entries, and check the unique constraints by them.
 * 3. Let Paxos agree on the row.
 * 4. Clean up: delete the stale index entries, cascade a removal, and delete the intent record.
 */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { utf8Bytes } from '../../store/support/text.ts'
import { hashOf } from '../../app/model/ids.ts'
import { forEachConcurrently, requestsAtOnce } from '../../store/support/semaphore.ts'
import { hasEntry, Indexes } from './indexes.ts'
import {
  abandonedAfterMs,
  finishAbandoned,
  writeIntent,
  type Intent,
  type Purpose
} from './intents.ts'
import { Register, type Changed, type Stored } from './register.ts'
import { userTable, type Index, type Reference, type Row, type Schema } from './schema.ts'
import { isSignedOut } from './sign-outs.ts'
import { itemsOf, listOf, type Key, type Store } from './store.ts'
import { withMutex } from './peer-mutex.ts'
import { matches, type Where } from './where.ts'

/**
 * How long an expired row is kept, so that an expired link is still called expired, and not
 * unknown.
 */
const keptAfterExpiryMs = 600_000
const idBytesMax = 512
/**
 * The size limit of a row, which holds a profile, a key or a token. It is low, because anybody can
 * make a row by signing up.
 */
const rowBytesMax = 256 * 1024
const concurrentReadsMax = 32
const cachedQueriesMax = 10_000

/** A change that has taken effect. A new row has no `before`, and a removed row no `after`. */
export interface RowChange {
  readonly table: string
  readonly before?: Row | undefined
  readonly after?: Row | undefined
}

/**
 * The listener is also called for the rows that a removal cascades to, before the removed row
 * itself.
 */
export type OnChange = ((change: RowChange) => void) | undefined

/** One attempt of Paxos to change a row. `deleteIntent` is set if the intent record was stored. */
interface Round {
  readonly intent: Intent
  readonly deleteIntent?: () => Promise<unknown>
}

export class Tables {
  readonly #store: Store
  readonly #schema: Schema
  readonly #onRemoved: ((table: string, row: Row) => Promise<void> | undefined) | undefined
  readonly #indexes = new Map<string, Indexes>()
  /**
   * The id that each query found last. Every request looks up its session, and the cached id saves
   * the read of the index. The row itself is still read.
   */
  readonly #idCache = new RecentMap<string, string>(cachedQueriesMax)

  constructor(
    store: Store,
    schema: Schema,
    onRemoved?: (table: string, row: Row) => Promise<void> | undefined
  ) {
    this.#store = store
    this.#schema = schema
    this.#onRemoved = onRemoved
  }

  /** Yields the matching rows in the order of their ids. */
  async *find(table: string, where: Where): AsyncIterable<Row> {
    for await (const stored of this.#candidates(table, where)) {
      if (stored === undefined || !matches(stored.row, where)) continue
      const { row, needsUser } = stored
      // `isLocal` means that this server is cut off from the others, and reads only its own
      // replica. It cannot remove a session's row then, and only queues the sign-out. So the queue
      // is checked.
      const mayBeSignedOut = table === 'session' && this.#store.isLocal === true
      if (mayBeSignedOut && (await isSignedOut(this.#store, row.id))) continue
      // The password of an unfinished sign-up stays hidden until its user exists (`signUp`).
      if (needsUser === undefined || (await this.#register(userTable, needsUser).read())) yield row
    }
  }

  /** Any matching row. */
  async first(table: string, where: Where): Promise<Row | undefined> {
    const query = hashOf(JSON.stringify([table, where]))
    const cachedId = this.#idCache.take(query)
    // The cached id is tried first. Its row may no longer match, so the plain query follows.
    const attempts = [where]
    if (cachedId !== undefined) attempts.unshift([{ field: 'id', value: cachedId }, ...where])
    for (const attempt of attempts)
      for await (const row of this.find(table, attempt)) {
        this.#idCache.set(query, row.id)
        return row
      }
    return undefined
  }

  /**
   * Adds a row. With `needsUser`, readers see the row only once the user with that id exists.
   * Throws `ERR_CONFLICT` with the detail `taken` if another row has the id or a unique value.
   */
  async insert(table: string, row: Row, needsUser?: string): Promise<void> {
    if (!isId(row.id))
      throw new StoreError(
        'ERR_OPTIONS',
        `A row of ${table} needs an id, which is a text of up to ${idBytesMax} bytes. Let Better Auth generate the ids.`
      )
    const purpose = table === userTable ? 'sign-up' : 'change'
    const stored = { ...this.#toStored(table, row), needsUser }
    const uniqueIndexes = (this.#schema.get(table)?.indexes ?? []).filter(
      ({ isUnique, fields }) => isUnique && fields.every(field => (row[field] ?? null) !== null)
    )
    const { before } = await this.#withUniqueMutexes(table, row, uniqueIndexes, () =>
      this.#write(table, row.id, purpose, old => old ?? stored)
    )
    if (before !== undefined) throw uniqueViolation(table, ['id'])
    // Two kinds of rows skip the check of their foreign keys. A sign-up writes its row before the
    // user to whom it refers. And a row with an expiry is deleted by itself, even as an orphan.
    const needsParentsNow = needsUser === undefined && stored.expiresAtMs === undefined
    if (needsParentsNow) await this.#mustHaveParents(table, row)
  }

  /** Adds a user and her first way to log in, such as a password. Readers see both or neither. */
  async signUp(user: Row, table: string, row: Row): Promise<void> {
    const { environment } = this.#store
    // If another user had this id, the new row would at once be a way into her account.
    if (await this.first(userTable, [{ field: 'id', value: user.id }]))
      throw uniqueViolation(userTable, ['id'])
    const intent = { table: userTable, id: user.id, entries: [], referred: { id: user.id } }
    // Crash recovery takes an old intent for abandoned, and removes the row with the password. If a
    // very slow sign-up stored its user after that, she could not log in. So a sign-up gives up
    // well before its intent is that old.
    const deadlineMs = environment.wallMs() + abandonedAfterMs / 2
    const deleteIntent = await writeIntent(this.#store, intent, 'sign-up')
    try {
      await this.insert(table, row, user.id)
      if (environment.wallMs() > deadlineMs)
        throw new StoreError('ERR_ABORTED', 'This sign-up has taken too long. Try again.')
      await this.insert(userTable, user)
    } catch (error) {
      await this.#cleanUp(intent).then(deleteIntent).catch(leaveToRecovery)
      throw error
    }
    await deleteIntent().catch(leaveToRecovery)
  }

  /** Changes the row if it still matches, and returns the new row, or else `undefined`. */
  async update(
    table: string,
    id: string,
    where: Where,
    change: (row: Row) => Row,
    onChange?: OnChange
  ): Promise<Row | undefined> {
    const { before, after } = await this.#write(table, id, 'change', old => {
      if (old === undefined || !matches(old.row, where)) return old
      const row = change(old.row)
      if (row.id === id) return this.#toStored(table, row)
      throw new StoreError('ERR_USAGE', `The id of a row of ${table} cannot change. Add a new row.`)
    })
    if (after === before) return undefined
    onChange?.({ table, before: before?.row, after: after?.row })
    return after?.row
  }

  /** Removes the row if it still matches. Of several concurrent callers, one gets the row. */
  async remove(
    table: string,
    id: string,
    where: Where,
    onChange?: OnChange
  ): Promise<Row | undefined> {
    const { before, after } = await this.#write(
      table,
      id,
      'removal',
      old => (old && matches(old.row, where) ? undefined : old),
      onChange
    )
    if (before === undefined || after !== undefined) return undefined
    onChange?.({ table, before: before.row })
    await this.#onRemoved?.(table, before.row)
    return before.row
  }

  /**
   * Removes a user with all rows that refer to her. `remove` leaves a failed cascade to the
   * recovery. This rejects instead, so that no erasure succeeds while her password is stored.
   */
  async eraseUser(id: string): Promise<void> {
    if (await this.first(userTable, [{ field: 'id', value: id }]))
      await this.remove(userTable, id, [])
    await this.#cleanUp({ table: userTable, id, entries: [], referred: { id } })
  }

  /** Cleans up after the changes that a crash has interrupted. */
  finishAbandoned(): Promise<void> {
    return finishAbandoned(this.#store, intent => this.#cleanUp(intent))
  }

  /**
   * Yields the rows that may match: those that an index names, or the whole table if no index fits.
   * An id without a row yields `undefined`.
   */
  async *#candidates(table: string, where: Where): AsyncIterable<Stored | undefined> {
    const found = await this.#indexesOf(table).idsFor(where)
    if (found === undefined) {
      for await (const item of itemsOf(this.#store, listOf(this.#store, table)))
        yield await this.#register(table, item.itemText ?? '').read(item)
      return
    }
    const ids = [...new Set(found)].filter(isId).sort()
    for (let at = 0; at < ids.length; at += concurrentReadsMax)
      yield* await Promise.all(
        ids.slice(at, at + concurrentReadsMax).map(id => this.#register(table, id).read())
      )
  }

  /**
   * Runs `write` while it holds a mutex for each unique value of the row, taking one in each step
   * of the recursion. Without them, many inserts of one address would all fence each other, at a
   * quadratic cost. With them, the first insert in this process wins, and the others only read its
   * row and fail.
   */
  #withUniqueMutexes(
    table: string,
    row: Row,
    [index, ...others]: readonly Index[],
    write: () => Promise<Changed>
  ): Promise<Changed> {
    if (index === undefined) return write()
    const where = index.fields.map(field => ({ field, value: row[field] }))
    const mutexName = JSON.stringify([listOf(this.#store, table), where])
    return withMutex(this.#store.peer, mutexName, async hasWaited => {
      if (hasWaited && (await this.first(table, where))) throw uniqueViolation(table, index.fields)
      return this.#withUniqueMutexes(table, row, others, write)
    })
  }

  /**
   * Changes one row, in the four steps that the head of this file lists. Paxos may call `change`
   * several times. Each call that changes the row is a *round*, and repeats steps 1 and 2, so the
   * clean-up has to cover every round.
   */
  async #write(
    table: string,
    id: string,
    purpose: Purpose,
    change: (old: Stored | undefined) => Stored | undefined,
    onCascade?: OnChange
  ): Promise<Changed> {
    await this.#indexesOf(table).built()
    const rounds: Round[] = []
    const cleanUpRounds = async (): Promise<void> => {
      // No round has changed anything. But the first phase of Paxos may have stored its ballot
      // under the key of a row that does not exist. The fence deletes such a key.
      if (rounds.length === 0) await this.#register(table, id, 'removal').fence()
      for (const { intent, deleteIntent } of rounds)
        await this.#cleanUp(intent, onCascade).then(deleteIntent)
    }
    try {
      const changed = await this.#register(table, id, purpose).change(async before => {
        const after = change(before)
        if (after === before) return before
        const { added, intent } = await this.#plan(table, id, { before, after })
        rounds.push(
          needsIntentRecord({ before, after }, intent)
            ? { intent, deleteIntent: await writeIntent(this.#store, intent, purpose) }
            : { intent }
        )
        if (after === undefined) return undefined
        await forEachConcurrently(
          added,
          requestsAtOnce,
          entry => this.#indexesOf(table).add(entry, after),
          'continue'
        )
        await this.#mustBeUnique(table, before?.row, after.row)
        return after
      })
      if (isPlainUpdate(changed, rounds)) return changed
      // A new row that took one round has no stale index entries, so only its intent is deleted.
      const isCleanInsert =
        changed.before === undefined && changed.after !== undefined && rounds.length === 1
      const cleaningUp = isCleanInsert ? rounds[0]?.deleteIntent?.() : cleanUpRounds()
      await cleaningUp?.catch(leaveToRecovery)
      return changed
    } catch (error) {
      await cleanUpRounds().catch(leaveToRecovery)
      throw error
    }
  }

  /**
   * The index entries to write before a change, and the intent record for the clean-up after it.
   */
  async #plan(
    table: string,
    id: string,
    { before, after }: Changed
  ): Promise<{ readonly added: readonly Key[]; readonly intent: Intent }> {
    const indexes = this.#indexesOf(table)
    const inUse = await indexes.inUse()
    const old = indexes.entriesOf(before?.row, inUse)
    const next = indexes.entriesOf(after?.row, inUse)
    // An index entry expires with its row, so a new expiry writes all entries again.
    const added = next.filter(
      entry => !hasEntry(old, entry) || before?.expiresAtMs !== after?.expiresAtMs
    )
    const entries = [...added, ...old.filter(entry => !hasEntry(next, entry))]
    // The cascade of a removal finds the children by these values, when the row itself is gone.
    const fields = after === undefined ? this.#referencesTo(table).map(({ to }) => to.field) : []
    const referred = Object.fromEntries(fields.map(field => [field, before?.row[field]]))
    return { added, intent: { table, id, entries, referred } }
  }

  /**
   * Enforces the unique indexes. Say that Ada and Ben sign up with one address at the same time.
   * Each has written an index entry before this check, so at least one of them sees the other's
   * entry. If Ben sees Ada's, he fences her row. Either her row has taken effect, and he fails. Or
   * the fence makes her begin again, and she then sees his entry.
   */
  async #mustBeUnique(table: string, before: Row | undefined, row: Row): Promise<void> {
    for (const { fields, isUnique } of this.#schema.get(table)?.indexes ?? []) {
      const values = fields.map(field => row[field] ?? null)
      const hasSameValues = (other: Row | undefined): boolean =>
        fields.every(field => other?.[field] === row[field])
      if (!isUnique || values.includes(null) || hasSameValues(before)) continue
      for (const id of await this.#indexesOf(table).idsWith(fields, values)) {
        const other = this.#register(table, id)
        // If each of two writers fenced the other, both would begin again for ever. So the one with
        // the higher row id first waits for the other's change to end.
        if (id < row.id) await other.awaitPendingChange()
        if (id !== row.id && hasSameValues((await other.fence())?.row))
          throw uniqueViolation(table, fields)
      }
    }
  }

  /**
   * Checks that the rows which this row's foreign keys refer to exist, and removes the row again if
   * one does not. Say that Ada adds a passkey while her account is being deleted. The check comes
   * after the write, so either it sees that her user is gone, or the cascade of that removal sees
   * the passkey.
   */
  async #mustHaveParents(table: string, row: Row): Promise<void> {
    for (const { field, to } of this.#schema.get(table)?.references ?? []) {
      const value = row[field] ?? null
      if (value === null || (await this.first(to.table, [{ field: to.field, value }]))) continue
      await this.remove(table, row.id, [])
      throw new StoreError(
        'ERR_NOT_FOUND',
        `The ${field} of this row of ${table} names no ${to.table}. It may have been deleted.`
      )
    }
  }

  /**
   * Deletes stale index entries, and cascades a removal. It is idempotent, and is correct whether
   * or not the intended change has taken effect.
   */
  async #cleanUp({ table, id, entries, referred }: Intent, onCascade?: OnChange): Promise<void> {
    await this.#indexesOf(table).deleteStaleEntries(this.#register(table, id, 'removal'), entries)
    for (const { from, field, to, onDelete } of this.#referencesTo(table)) {
      const value = referred[to.field] ?? null
      // If a row still has the value, the removal has not taken effect, and the children stay.
      if (value === null || (await this.first(table, [{ field: to.field, value }]))) continue
      const where = [{ field, value }]
      const setNull = (row: Row): Row => ({ ...row, [field]: null })
      for await (const child of this.#candidates(from, where)) {
        if (child === undefined) continue
        if (onDelete === 'cascade') await this.remove(from, child.row.id, where, onCascade)
        else await this.update(from, child.row.id, where, setNull, onCascade)
      }
    }
  }

  #referencesTo(table: string): readonly (Reference & { readonly from: string })[] {
    return [...this.#schema].flatMap(([from, { references }]) =>
      references.filter(({ to }) => to.table === table).map(reference => ({ ...reference, from }))
    )
  }

  /**
   * Checks a row's size, and gives the row an expiry if its table has a field with a valid date for
   * that.
   */
  #toStored(table: string, row: Row): Stored {
    if (utf8Bytes(JSON.stringify(row)) > rowBytesMax)
      throw new StoreError(
        'ERR_VALUE_TOO_LARGE',
        `A row of ${table} may have ${rowBytesMax} bytes. Store a picture as a file.`
      )
    const field = this.#schema.get(table)?.expiry
    const dueMs = field === undefined ? NaN : Date.parse(String(row[field]))
    if (Number.isNaN(dueMs)) return { format: 1, row }
    const nowMs = Math.ceil(this.#store.environment.wallMs())
    return { format: 1, row, expiresAtMs: Math.max(dueMs, nowMs) + keptAfterExpiryMs }
  }

  /**
   * The writes of a `'removal'` may use all of a server's reserved space, so that an account can be
   * removed even when the storage is full. Clean-ups pass that purpose too.
   */
  #register(table: string, id: string, purpose?: Purpose): Register {
    return new Register(this.#store, [listOf(this.#store, table), id], purpose === 'removal')
  }

  #indexesOf(table: string): Indexes {
    const indexes =
      this.#indexes.get(table) ??
      new Indexes(this.#store, table, this.#schema.get(table)?.indexes ?? [])
    this.#indexes.set(table, indexes)
    return indexes
  }
}

/**
 * True if a crash during the change could leave stale index entries, or an unfinished cascade. The
 * index entries of an expiring row expire with it, so that row leaves nothing to clean up.
 */
function needsIntentRecord({ before, after }: Changed, { entries }: Intent): boolean {
  const expires = (after ?? before)?.expiresAtMs !== undefined
  const isRemoval = after === undefined
  return !expires && (entries.length > 0 || isRemoval)
}

/**
 * True for an update that has touched no index entry, such as that of a rate limit's count. It
 * skips the clean-up, because a clean-up fences the row, which makes a concurrent change retry.
 */
const isPlainUpdate = ({ after }: Changed, rounds: readonly Round[]): boolean =>
  after !== undefined &&
  rounds.every(round => round.intent.entries.length === 0 && !round.deleteIntent)

/** A request may bring any text as an id. */
const isId = (id: unknown): boolean =>
  typeof id === 'string' && id !== '' && id.isWellFormed() && utf8Bytes(id) <= idBytesMax

/** A failed clean-up does not fail the call. Crash recovery or an expiry completes it later. */
const leaveToRecovery = (): void => {}

const uniqueViolation = (table: string, fields: readonly string[]): StoreError =>
  new StoreError(
    'ERR_CONFLICT',
    `Another row of ${table} has this ${fields.join(' and ')} already, which must be unique.`,
    // Better Auth looks for these words, and then tries another way.
    {
      outcome: 'none',
      cause: new Error('unique constraint'),
      details: { table, taken: fields.join(',') }
    }
  )

/**
 * The secondary indexes of one of Better Auth's tables, for `tables.ts`. They let a login find a
 * user by her address, for example, without a scan of all users.
 *
 * An index is a list with one *entry* for each row, named `HASH/ROW_ID`. The hash is that of the
 * indexed values, so an entry reveals no address or token. No transaction covers both a row and its
 * entries. So an entry is written before its row and deleted after it: an index may name too many
 * rows, but never too few, and a query checks each row that it names.
 *
 * The *catalog* is one key that lists the table's indexes for all servers. A new index is
 * *backfilled* with the rows that exist already. A row changes by Paxos (`register.ts`). *Fencing*
 * a row is a read that also settles each change in flight: that change either has taken effect, and
 * the read shows it, or has to start again.
 */
import type { Context } from '../../store/api/keys.ts'
import { majorityOf } from '../../app/agree/paxos.ts'
import { hashOf } from '../../app/model/ids.ts'
import { forEachConcurrently, requestsAtOnce } from '../../store/support/semaphore.ts'
import { Register, type Stored } from './register.ts'
import type { Index, Row } from './schema.ts'
import { itemsOf, listOf, readQuorumOf, type Key, type Store } from './store.ts'
import { caseFolded, isAlternative, valuesOf, type Where } from './where.ts'

type Fields = Index['fields']

/** Each index that any server has declared, by its fields, and whether its backfill is complete. */
type Catalog = ReadonlyMap<string, boolean>

const rowsPerBatch = 500

export class Indexes {
  readonly #store: Store
  readonly #table: string
  readonly #declared: readonly Index[]
  #building: Promise<void> | undefined

  constructor(store: Store, table: string, declared: readonly Index[]) {
    this.#store = store
    this.#table = table
    // The indexes are sorted so that the most selective one serves a query.
    this.#declared = declared.toSorted(
      (a, b) => Number(b.isUnique) - Number(a.isUnique) || b.fields.length - a.fields.length
    )
  }

  /** Resolves when the declared indexes are backfilled, so that they cover all rows. */
  built(): Promise<void> {
    return (this.#building ??= this.#build().catch((error: unknown) => {
      this.#building = undefined
      throw error
    }))
  }

  /** The indexes that any server uses. During a deploy, another may have more than this one. */
  async inUse(): Promise<readonly Fields[]> {
    return [...(await this.#readCatalog()).catalog.keys()].map(name => name.split(','))
  }

  /**
   * The keys of a row's index entries. A row is left out of an index in whose fields it has a null.
   */
  entriesOf(row: Row | undefined, indexes: readonly Fields[]): readonly Key[] {
    return indexes.flatMap(fields => {
      const values = fields.map(field => row?.[field] ?? null)
      if (row === undefined || values.includes(null)) return []
      return [[this.#listOf(fields), `${hashOfValues(values)}/${row.id}`] as const]
    })
  }

  async add(entry: Key, { expiresAtMs = Infinity }: Stored): Promise<void> {
    const { peer } = this.#store
    const { read, write } = majorityOf(peer)
    const { siblings, context } = await peer.get(entry, read)
    // An entry expires with its row. It is written before the row's change, which may still fail.
    // If that change shortens the row's life and fails, the entry must not expire before the row.
    // So it keeps the later expiry. A tombstone counts as 0, and so extends nothing.
    const earlier = siblings.map(({ value, expiresAt = Infinity }) => (value ? expiresAt : 0))
    await peer.put(entry, context, '', { ...write, expiresAt: Math.max(expiresAtMs, ...earlier) })
  }

  /**
   * Deletes those of these index entries that the row does not need.
   *
   * The order makes that safe against a concurrent change. Say that Ada changes her address back to
   * the old one, while the old entry is being deleted here. The entries are read first, and the row
   * is fenced afterwards. If her change has taken effect by then, the entry is needed, and stays.
   * If not, the fence makes her change retry, and it writes the entry again. The delete has the
   * context of the earlier read, so it does not supersede that write.
   */
  async deleteStaleEntries(register: Register, entries: readonly Key[]): Promise<void> {
    const { peer } = this.#store
    const { read, write } = majorityOf(peer)
    const found = await Promise.all(
      entries.map(async entry => ({ entry, ...(await peer.get(entry, read)) }))
    )
    const row = (await register.fence())?.row
    const needed = row === undefined ? [] : this.entriesOf(row, await this.inUse())
    await forEachConcurrently(
      found,
      requestsAtOnce,
      async ({ entry, values, context }) => {
        if (values.length > 0 && !hasEntry(needed, entry)) await peer.delete(entry, context, write)
      },
      'continue'
    )
  }

  /**
   * The ids of all rows that can match, or `undefined` if no index serves the query. A query has
   * required conditions (`AND`), and *alternatives* (`OR`), of which one must hold. An index for
   * the required ones is enough. Without one, each alternative needs an index, and the ids are
   * joined.
   */
  async idsFor(where: Where): Promise<readonly string[] | undefined> {
    const idsOfRequired = await this.#idsForAll(
      where.filter(condition => !isAlternative(condition))
    )
    const alternatives = where.filter(isAlternative)
    if (idsOfRequired !== undefined || alternatives.length === 0) return idsOfRequired
    const found = await Promise.all(alternatives.map(condition => this.#idsForAll([condition])))
    return found.every(ids => ids !== undefined) ? found.flat() : undefined
  }

  async idsWith(fields: Fields, values: readonly unknown[]): Promise<readonly string[]> {
    const hash = hashOfValues(values)
    const ids: string[] = []
    for await (const { itemText = '' } of itemsOf(this.#store, this.#listOf(fields), hash))
      ids.push(itemText.slice(hash.length + 1))
    return ids
  }

  /**
   * The ids of the rows that can meet all these conditions. A condition on `id` names them
   * directly. Otherwise the first index that fits is read. An index fits if the conditions give one
   * or more values for its first field, and exactly one value for each of its other fields.
   */
  async #idsForAll(where: Where): Promise<readonly string[] | undefined> {
    const valuesFor = (name: string): readonly unknown[] | undefined =>
      where
        .filter(({ field, mode }) => field === name && (name !== 'id' || mode !== 'insensitive'))
        .map(valuesOf)
        .find(values => values !== undefined)
    const ids = valuesFor('id')
    if (ids !== undefined) return ids.filter(id => typeof id === 'string')
    for (const { fields } of this.#declared) {
      const [first, ...others] = fields.map(valuesFor)
      if (first === undefined || others.some(values => values?.length !== 1)) continue
      if (!(await this.#isUsable(fields))) continue
      const found: (readonly string[])[] = []
      await forEachConcurrently(first, requestsAtOnce, async value => {
        found.push(await this.idsWith(fields, [value, ...others.flat()]))
      })
      return found.flat()
    }
    return undefined
  }

  /**
   * True if a query may use the index. Building an index needs a majority, so a server that is cut
   * off uses only those that are built already.
   */
  async #isUsable(fields: Fields): Promise<boolean> {
    if (this.#store.isLocal === true)
      return (await this.#readCatalog()).catalog.get(fields.join(',')) === true
    await this.built()
    return true
  }

  async #build(): Promise<void> {
    const { catalog } = await this.#readCatalog()
    const missing = this.#declared
      .map(({ fields }) => fields)
      .filter(fields => catalog.get(fields.join(',')) !== true)
    if (missing.length === 0) return
    // The indexes first enter the catalog as not built (`false`). From then on, all servers write
    // their entries for the rows that they change. The backfill covers the older rows, and only
    // then are the indexes marked as built.
    await this.#addToCatalog(missing, false)
    await this.#backfill(missing)
    await this.#addToCatalog(missing, true)
  }

  /**
   * Reads the catalog. Indexes are only ever added or marked as built, so concurrent versions of
   * the catalog are simply joined. The sort lets "built" win over "not built".
   */
  async #readCatalog(): Promise<{ readonly catalog: Catalog; readonly context: Context }> {
    const { peer } = this.#store
    const { texts, context } = await peer.get(this.#catalogKey, readQuorumOf(this.#store))
    const indexes = texts.flatMap((text = '[]') => JSON.parse(text) as [string, boolean][])
    indexes.sort(([, isBuilt], [, isOtherBuilt]) => Number(isBuilt) - Number(isOtherBuilt))
    return { catalog: new Map(indexes), context }
  }

  async #addToCatalog(indexes: readonly Fields[], isBuilt: boolean): Promise<void> {
    const { peer } = this.#store
    const { catalog, context } = await this.#readCatalog()
    const text = JSON.stringify([...catalog, ...indexes.map(fields => [fields.join(','), isBuilt])])
    await peer.put(this.#catalogKey, context, text, majorityOf(peer).write)
  }

  async #backfill(indexes: readonly Fields[]): Promise<void> {
    const list = listOf(this.#store, this.#table)
    const ids: string[] = []
    const indexRow = async (id: string): Promise<void> => {
      const stored = await new Register(this.#store, [list, id]).fence()
      if (stored === undefined) return
      for (const entry of this.entriesOf(stored.row, indexes)) await this.add(entry, stored)
    }
    for await (const { itemText = '' } of itemsOf(this.#store, list)) {
      ids.push(itemText)
      if (ids.length === rowsPerBatch)
        await forEachConcurrently(ids.splice(0), requestsAtOnce, indexRow, 'continue')
    }
    await forEachConcurrently(ids, requestsAtOnce, indexRow, 'continue')
  }

  get #catalogKey(): Key {
    return [listOf(this.#store, '@indexes'), this.#table]
  }

  #listOf(fields: Fields): string {
    return listOf(this.#store, this.#table, 'by', fields.join(','))
  }
}

/**
 * Hashes the indexed values in lower case, so that the index also serves a search that ignores the
 * case.
 */
const hashOfValues = (values: readonly unknown[]): string =>
  hashOf(JSON.stringify(caseFolded(values)))

export const hasEntry = (entries: readonly Key[], [list, item]: Key): boolean =>
  entries.some(entry => entry[0] === list && entry[1] === item)

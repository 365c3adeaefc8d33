/**
 * Writes the key of a Yjs document. A document is stored as a key and a *log*, a list with one
 * record for each Yjs update. It exists for as long as its key has a value.
 *
 * A deleted document may leave records behind, and a new one may get the same key. So each record
 * is tagged with an *edition*, a random number that is drawn when a document is begun
 * (`editions.ts`). The key's value is the *manifest*: the list of the editions whose records are
 * valid.
 *
 * Release 0.2.0 had no editions. A key's value that is no manifest, such as one of that release, is
 * *foreign*, and makes all records valid. A manifest tells that release's records apart by their
 * time: those up to its `deletedUntil` belong to a deleted document.
 *
 * Each open `Doc` writes its records under one edition, its *own*. Three calls put that edition into
 * the key, and differ in when they write:
 * - `ensureListed` writes only if the key lacks the edition.
 * - `rewrite` also writes if the key has it, so that the document survives a concurrent delete.
 * - `rewriteUnlessDeleted` is like `rewrite`, unless this device has already deleted the key.
 */
import { equalBytes } from '../../dynamo/core/bytes/bytes.ts'
import type { PutResult, UpdateChange, WatchChange } from '../../store/api/requests.ts'
import { editionsOf, hasEdition, valueOf } from './editions.ts'
import { listIn } from '../../dynamo/core/document-manifest.ts'
import type { DocDependencies } from './dependencies.ts'
import type { Reader } from './reader.ts'
import type { Put, Saver } from './saver.ts'
import { emptyUpdate } from './updates.ts'

/**
 * How many of the latest editions stay listed although the log has no record of them. The first
 * record of such an edition may still be on its way.
 */
const latestEditions = 64

type Shown = Pick<WatchChange, 'values' | 'siblings' | 'context'>

export class Manifest {
  readonly #dependencies: DocDependencies
  readonly #reader: Reader
  readonly #saver: Saver
  /**
   * `'unlisted'`: the `Doc` has no edition yet. `'written'`: the `Doc` has put its edition into the
   * key, and the watch does not show that yet. `'listed'`: the watch shows it. `'deleted'`: the
   * watch showed it, and no longer does. `'refused'`: the owners have refused the `Doc`'s write of
   * the key.
   */
  #stage: 'unlisted' | 'written' | 'listed' | 'deleted' | 'refused' = 'unlisted'
  #merging: Promise<unknown> | undefined

  constructor(dependencies: DocDependencies, reader: Reader, saver: Saver) {
    this.#dependencies = dependencies
    this.#reader = reader
    this.#saver = saver
  }

  /** True if the `Doc` shows a document that has been deleted since. */
  get isDeleted(): boolean {
    return this.#stage === 'deleted'
  }

  get isListed(): boolean {
    return this.#stage === 'listed'
  }

  /**
   * Called when `reader`, which watches the document's key and log, has a new state.
   * `items.edition` is the own edition. `editions.counted` has the valid editions, or is `'all'`.
   */
  changed(): void {
    const { items } = this.#dependencies
    const { key, editions } = this.#reader
    if (key === undefined) return
    // A `Doc` that has not written yet adopts the document's first edition.
    if (this.#stage === 'unlisted' && editions.counted !== 'all')
      items.edition = editions.counted[0] ?? items.edition
    if (hasEdition(editions, items.edition)) this.#stage = 'listed'
    else if (this.#stage === 'listed') this.#stage = 'deleted'
  }

  /**
   * Called when a write of the key was refused. That takes the write out of the local view, so the
   * watch no longer shows the edition. This stage keeps `changed` from taking that for a delete.
   */
  refused(): void {
    this.#stage = 'refused'
  }

  /** Lists the own edition in the key, unless it is listed, so that the `Doc`'s edits are valid. */
  ensureListed(): void {
    // A refused write stays in the outbox until the application retries or discards it. If the
    // refusal is no longer reported, the write may have been discarded, so the key is written anew.
    const isRefusalOver =
      this.#stage === 'refused' && this.#dependencies.failures.of('refusal') === undefined
    if (isRefusalOver || this.#stage === 'unlisted' || this.#stage === 'deleted')
      this.#putOwnEdition()
  }

  /**
   * Writes the key again, unless a first write is still on its way. If somebody deletes the key at
   * the same time, this write is concurrent with the delete, and so keeps the document alive.
   */
  rewrite(): void {
    if (this.#stage !== 'written') this.#putOwnEdition()
  }

  /**
   * Like {@link rewrite}, but as an update, which runs after this device's earlier calls for the key,
   * and writes nothing if they have deleted it. Say that a user types and presses "delete", and the
   * editor closes before the watch shows that delete. The document must not come back.
   */
  rewriteUnlessDeleted(): void {
    const { peer, key } = this.#dependencies
    const rewritten: UpdateChange = (values, siblings) => {
      if (values.length === 0) return undefined
      const value = this.#valueReplacing({ values, siblings }, [])
      if (value === undefined) throw new RangeError('The key has several values of another kind.')
      return value
    }
    const shown = this.#reader.key
    if (shown === undefined || this.#valueReplacing(shown, []) === undefined) return
    const rewriting = peer.update(key, rewritten, { until: 'saved here' })
    this.#merging = Promise.allSettled([this.#merging, rewriting])
  }

  /** Resolves when the key's siblings have been merged. It never fails. */
  async idle(): Promise<void> {
    await this.#merging
  }

  /** Writes the key with the own edition. */
  #putOwnEdition(): void {
    const put = this.#putForShownKey()
    if (this.#stage === 'listed') {
      void this.#saver.put(put)
      return
    }
    // The first write of an edition may become a sibling of values that this device has not seen,
    // so the key's values are merged afterwards.
    this.#stage = 'written'
    this.#merging = this.#saver
      .put(put)
      .then(result => result && this.#mergeSiblings(result))
      .catch(() => undefined)
  }

  /** The put that replaces the values which the watch shows, or else one that replaces nothing. */
  #putForShownKey(): Put {
    const { key: shown, isCurrent, stored } = this.#reader
    const { key, items } = this.#dependencies
    // If the log has records and the key has no value, `editionsOf` may conclude that the document
    // was deleted, and raise `deletedUntil` to the time of the last record. The records of release
    // 0.2.0 would then be invalid for good. But until the reader has caught up with the owners
    // (`isCurrent`), the key's value may just not have arrived yet. So until then, `editionsOf`
    // gets no records.
    const records = isCurrent ? stored : []
    const replacing = shown && this.#putReplacing(shown, records)
    // The 0 is `deletedUntil`, so this manifest makes no record of release 0.2.0 invalid.
    return replacing ?? { key, value: valueOf([items.edition], 0) }
  }

  /**
   * Merges the key's concurrent values into one. If an application edits a document before it has
   * loaded, `ownPut` is made without a context, and so adds a second value to the key. Such values
   * would pile up. And `ownPut` has no expiry, so it would keep an expiring document alive for
   * ever.
   */
  async #mergeSiblings(ownPut: PutResult): Promise<void> {
    const { peer, key } = this.#dependencies
    const found = await peer.get(key)
    if (found.values.length < 2) return
    if (found.values.some(value => listIn(value) === undefined)) {
      // A value that is no list makes all records valid, so the own list is not needed.
      await peer.delete(key, ownPut.context, { until: 'saved here' })
      return
    }
    const others = found.siblings.filter(({ requestId }) => requestId !== ownPut.requestId)
    const put = this.#putReplacing(found, [])
    if (put !== undefined) await this.#saver.put({ ...put, expiresAt: expiryOf(others) })
  }

  #putReplacing(shown: Shown, records: Reader['stored']): Put | undefined {
    const { siblings, context } = shown
    const value = this.#valueReplacing(shown, records)
    return value && { key: this.#dependencies.key, context, value, expiresAt: expiryOf(siblings) }
  }

  /**
   * Returns one value that lists all editions of the key's present values, and the own edition too.
   * `records` are those of the log. They matter only if the key has no value, to tell which of them
   * a deleted document has left behind.
   *
   * A foreign value is kept as it is. If there are several foreign values, one would be lost, so
   * the result is `undefined`.
   */
  #valueReplacing(
    { values, siblings }: Omit<Shown, 'context'>,
    records: Reader['stored']
  ): Uint8Array | undefined {
    const { items } = this.#dependencies
    // A key with a foreign value gets no manifest. Release 0.2.0 stored `emptyUpdate` there, which
    // has no content, and so is kept only if the key has no other foreign value.
    const { counted: validEditions, deletedUntil } = editionsOf(siblings, records)
    const [foreign = emptyUpdate, ...more] = values.filter(
      value => listIn(value) === undefined && !equalBytes(value, emptyUpdate)
    )
    if (more.length > 0) return undefined
    if (validEditions === 'all') return foreign
    const withOwnEdition = [...new Set([...validEditions, items.edition])]
    return valueOf(this.#withoutUnused(withOwnEdition), deletedUntil)
  }

  /**
   * Leaves out the old editions of which the log has no record. The first edition always stays: it
   * is the one that a newly opened `Doc` adopts (see `changed`).
   */
  #withoutUnused(editions: readonly number[]): readonly number[] {
    if (!this.#reader.isCurrent) return editions
    const used = new Set(this.#reader.stored.map(({ name }) => name?.edition))
    return editions.filter(
      (edition, index) =>
        index === 0 || index >= editions.length - latestEditions || used.has(edition)
    )
  }
}

/** The values of a key expire together, with the last of them. */
function expiryOf(siblings: Shown['siblings']): number {
  const times = siblings.flatMap(({ value, expiresAt = Infinity }) => (value ? [expiresAt] : []))
  return times.length === 0 ? Infinity : Math.max(...times)
}

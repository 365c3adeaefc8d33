/**
 * Collections: typed entries under the keys `[name, id]`, or `[name:scope, id]`. This file has
 * their options, and says what each write does.
 *
 * A *format* (`formats.ts`) converts between an entry's siblings and its value. The *editor*
 * (`editor.ts`) shows a write optimistically, and sends it to the running peer.
 *
 * A collection has either a data type, whose values merge by themselves, or a codec, whose `put`
 * takes a context. An *amendment* is a follow-up write that completes the move of an entry
 * (`amending.ts`). `editor.preparing` runs a check of the input, and reports its failure in the
 * sync state. A *blind* write does not depend on the stored value.
 */
import { currentUpdateGuard } from '../../extension/write-author.ts'
import type { WriteCause } from '../../support/event-tag.ts'
import { writeStep } from '../../support/write-step.ts'
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import { editedEntriesMax } from '../../../dynamo/core/limits.ts'
import { requestOf, withoutValue, type RequestId } from '../../../dynamo/core/identifiers.ts'
import { folded, retryIdOf } from '../../../dynamo/core/request-names.ts'
import type { ClearCollectionOptions, ClearResult } from '../../api/clearing.ts'
import type {
  CodecCollection,
  CodecCollectionOptions,
  Collection,
  CollectionOptions,
  DataTypeCollection,
  DataTypeCollectionOptions,
  EntryCheck
} from '../../api/collections.ts'
import type { Resolution } from '../../api/conflicts.ts'
import type {
  DeleteResult,
  PutResult,
  SiblingInfo,
  UpdateChange,
  UpdateOptions,
  WriteOptions
} from '../../api/requests.ts'
import { DroppedFields } from '../../crdt/dropped-fields.ts'
import { KnownCounts } from '../../crdt/known-counts.ts'
import { amended, collectionOf, type Amendment, type EntryContext } from '../../crdt/moves.ts'
import { DeletedEntries } from '../../crdt/deleted-entries.ts'
import { UnknownFields } from '../../crdt/unknown-fields.ts'
import { decodeStore, encodeStore } from '../../crdt/dot-store.ts'
import { validated } from '../../crdt/schema.ts'
import { OptionReader } from '../../support/option-reader.ts'
import { resolutionOption } from '../../support/resolution-option.ts'
import { noContext } from '../mirror/edits.ts'
import { isSameData } from '../../support/same-data.ts'
import { kindOf, utf8 } from '../../support/text.ts'
import { Amending } from './amending.ts'
import { checkedFormat } from './checked-format.ts'
import { CodecUndo } from './codec-undo.ts'
import type { Clearings } from './clearing.ts'
import {
  checkedId,
  collectionReads,
  entryKey,
  listedKey,
  usableContext,
  withheldContext,
  type ReadDependencies
} from './collection-reads.ts'
import type { Editor, Expected } from './editor.ts'
import { AlreadyStored } from './entry-write.ts'
import {
  codecFormat,
  dataTypeFormat,
  isEncrypted,
  plain,
  type Format,
  type Formats
} from './formats.ts'
import { jsonCopy } from './json-codec.ts'
import type { Strays } from './strays.ts'
import { asEntryPut, mustNameExpiry, mustNameExpiryOfUndo } from '../../support/named-expiry.ts'
import type { Notices } from './notices.ts'
import type { ContextInput } from '../../api/keys.ts'
import type { ClearedPage, OnPage } from '../service/clear.ts'
import type { EngineLink } from '../service/engine-link.ts'
import { isFullyReplicated } from '../../../dynamo/core/ring/full-replication.ts'

type Key = ReturnType<typeof entryKey>
/** A collection's checked options. */
export type Definition = DataTypeCollectionOptions<unknown> | CodecCollectionOptions<unknown>
type Updater<Value> = (value: Value | undefined) => Value | undefined

interface CollectionDependencies extends ReadDependencies {
  readonly engineLink: Pick<EngineLink, 'random' | 'options'>
  readonly editor: Editor
  readonly clearings: Clearings
  readonly notices: Notices
  readonly strays: Strays
}

/** What a batch needs to write the entries of a collection. */
export interface EntryWriting {
  readonly list: string
  /** The collection's checked options. */
  readonly options: object
  readonly formats: Formats<unknown>
  /** Only with a codec: checks a value, and gives its bytes before any encryption. */
  readonly encode?: (value: unknown) => Uint8Array
  readonly history?: ListHistory
}

/** What a batch needs of a collection with a history. */
export interface ListHistory {
  /** The tag of a write that is called now (`../../support/event-tag.ts`). */
  readonly tagOf: (cause?: Omit<WriteCause, 'at'>) => string
  /** Makes the records of the writes so far. It never rejects. */
  readonly record: () => Promise<void>
}

/** Ends an update whose change leaves the entry as it is. */
class Unchanged extends Error {}

/** The collections of one peer. */
export class Collections {
  readonly #dependencies: CollectionDependencies
  /**
   * The key is the function `update` of each collection, so that a spread copy of a collection is
   * found too. A collection with a history adds its own `update`.
   */
  readonly writings: WeakMap<object, EntryWriting> = new WeakMap()
  readonly #counts = new KnownCounts()
  readonly deleted: DeletedEntries = new DeletedEntries()
  readonly #codecUndo = new CodecUndo()
  readonly dropped: DroppedFields = new DroppedFields(list =>
    this.#dependencies.notices.fieldsDropped(list)
  )
  readonly #fields = new UnknownFields(this.dropped)
  readonly amending = new Amending()
  /** The options of the lists that were opened lately. */
  readonly #definitions = new RecentMap<string, object>(editedEntriesMax)

  constructor(dependencies: CollectionDependencies) {
    this.#dependencies = dependencies
  }

  open<Value>(name: string, options: CollectionOptions<Value>): Collection<Value> {
    const checked = checkOptions(name, options) as
      | DataTypeCollectionOptions<Value>
      | CodecCollectionOptions<Value>
    return 'of' in checked
      ? this.#dataTypeCollection(name, checked)
      : this.#codecCollection(name, checked)
  }

  /** `undefined` for anything but a collection of this peer. */
  writingOf(collection: unknown): EntryWriting | undefined {
    return this.writings.get(Reflect.get(Object(collection), 'update') as object)
  }

  /**
   * The options with which this tab has opened a list. For a scope that it has not opened lately,
   * they are the options of the scope's collection.
   */
  definitionOf(list: string): Definition | undefined {
    const found = this.#definitions.get(list) ?? this.#definitions.get(collectionOf({ list }) ?? '')
    return found as Definition | undefined
  }

  isEncrypted(list: string): boolean {
    const { of, codec = of }: { of?: unknown; codec?: unknown } = this.definitionOf(list) ?? {}
    return isEncrypted(codec)
  }

  /** Adds the collection's encryption and its check to the `inner` formats. */
  formats<Value>(
    list: string,
    { of, codec = of, check }: { of?: unknown; codec?: unknown; check?: EntryCheck | undefined },
    inner: Formats<Value>
  ): Formats<Value> {
    return (id, expiresAt) => {
      const { peer, engineLink } = this.#dependencies
      const plainFormat = inner(id, expiresAt)
      const format = isEncrypted(codec)
        ? codec.wrap(plainFormat, { peer, link: engineLink }, [list, checkedId(id)])
        : plainFormat
      return check === undefined ? format : checkedFormat(format, check, { list, id, expiresAt })
    }
  }

  #clearDataType<Value>(
    list: string,
    formats: Formats<unknown>,
    definition: DataTypeCollectionOptions<Value>,
    options: ClearCollectionOptions | undefined
  ): Promise<ClearResult> {
    const { editor } = this.#dependencies
    return this.amending.after(async () => {
      const lists = (): readonly string[] => [
        list,
        ...(options?.groups ?? []).map(scope => scopeOf(list, scope))
      ]
      // An undo of the clear needs the deleted entries, as that of a delete does.
      const onPage = (page: ClearedPage): void => {
        const cleared = this.#dataTypeFormats(lists()[page.listIndex] ?? list, definition)
        for (const { itemText: id, siblings } of page.items)
          if (id !== undefined) cleared(id).noteDelete?.(siblings)
      }
      const result = await this.#clear(list, formats, options, onPage)
      for (const each of lists())
        for (const cache of [this.#counts, this.#fields]) cache.markCleared(each, editor.nowMs)
      return result
    })
  }

  /** Validates a write whose bytes do not depend on the entry's current value. */
  #check(key: Key, { check }: Format<unknown>, value?: Uint8Array): void {
    const { editor } = this.#dependencies
    if (check !== undefined) editor.preparing(key, () => check(editor.siblingsShown(key), value))
  }

  async #clear(
    list: string,
    formats: Formats<unknown>,
    options: ClearCollectionOptions | undefined,
    onPage?: OnPage
  ): Promise<ClearResult> {
    formats('').check?.(undefined)
    const listOf = (scope: string): string => scopeOf(list, scope)
    return this.#dependencies.clearings.clearCollection(list, listOf, options, onPage)
  }

  #keyToWrite(list: string, id: string): Key {
    return this.#dependencies.editor.preparing([list, id], () => listedKey(list, id))
  }

  #keyToDelete(list: string, id: string): Key {
    return this.#dependencies.editor.preparing([list, id], () => entryKey(list, id))
  }

  /**
   * Makes a collection whose entries are of a data type. Such entries merge by themselves, so their
   * writes need no context.
   */
  #dataTypeCollection<Value>(
    list: string,
    definition: DataTypeCollectionOptions<Value>
  ): DataTypeCollection<Value> {
    const { editor } = this.#dependencies
    const type = plain(definition.of)
    const formats = this.#dataTypeFormats(list, definition)
    this.#definitions.set(list, definition)
    return {
      // The argument `true` says that the entries are of a data type.
      ...collectionReads(this.#dependencies, list, formats, true),
      ...(isEncrypted(definition.of) && { isEncrypted: true, keyIds: definition.of.keyIds }),
      type,
      version: definition.version,
      in: scope => this.#dataTypeCollection(scopeOf(list, scope), definition),
      clear: options => this.#clearDataType(list, formats, definition, options),
      put: async (id, value, options) => {
        const key = this.#keyToWrite(list, id)
        const copy = editor.preparing(key, () => jsonCopy(value))
        this.dropped.notePut(list, id, value)
        const format = formats(id, options?.expiresAt)
        format.notePut?.(value)
        const valueAfter = (siblings: readonly SiblingInfo[]): Value => {
          mustNameExpiry(options?.expiresAt, siblings, editor)
          mustNameExpiryOfUndo(options?.expiresAt, format.expiryOfUndone?.(siblings, copy))
          return copy
        }
        const change = { isPut: true, valueAfter }
        const expiresAt = options?.expiresAt ?? Infinity
        return this.amending.after(() =>
          editor.write(key, format, change, { ...asEntryPut(options), expiresAt })
        )
      },
      update: this.#updateMethod(list, definition, formats),
      delete: async (id, options) => {
        const key = this.#keyToDelete(list, id)
        return this.#deleteDataTypeEntry(key, formats(id), definition, options)
      }
    }
  }

  /**
   * Each entry's format gets this tab's memory of that entry: its counts, its unknown fields, and
   * its state at a delete. They let a move or an undo bring the entry back whole.
   */
  #dataTypeFormats<Value>(
    list: string,
    definition: DataTypeCollectionOptions<Value>
  ): Formats<Value> {
    const { editor } = this.#dependencies
    const type = plain(definition.of)
    const onNewerVersion = (newer: number): void =>
      this.#dependencies.notices.newerVersion(list, newer)
    return this.formats(list, definition, id => {
      const entry: EntryContext = {
        list,
        id,
        nowMs: () => editor.nowMs,
        amend: amendment =>
          this.amending.add(JSON.stringify([list, id]), amendment, all =>
            this.#amend(list, id, definition, all)
          )
      }
      return dataTypeFormat(
        definition,
        onNewerVersion,
        type.needsDots ? this.#counts.of(entry) : undefined,
        type.shape === undefined
          ? undefined
          : this.#fields.of(entry, type, definition.version ?? 1),
        this.deleted.of(entry, type),
        sighting => this.#dependencies.strays.notice([list, id], sighting)
      )
    })
  }

  #deleteDataTypeEntry<Value>(
    key: Key,
    format: Format<Value>,
    definition: DataTypeCollectionOptions<Value>,
    options: WriteOptions | undefined
  ): Promise<DeleteResult> {
    const { editor } = this.#dependencies
    // The collection's `check` needs the entry's value, and an entry that this tab cannot decrypt
    // must not be deleted. So the delete reads the entry first if it is encrypted, or if there is a
    // check and the screen does not show the entry.
    const canCheckNow = definition.check === undefined || editor.siblingsShown(key) !== undefined
    if (canCheckNow) this.#check(key, format)
    if (canCheckNow && !isEncrypted(definition.of))
      return this.amending.after(() => editor.delete(key, format, withStepFlag(options, format)))
    // `surviving` says which siblings stay on the screen during the delete. All do if the entry
    // cannot be decrypted, because the delete will then be refused.
    const surviving: Expected['surviving'] = shown => {
      format.noteDelete?.(shown)
      return format.read(shown).error?.code === 'ERR_DECRYPTION' ? shown : []
    }
    return this.amending.after(() =>
      editor.writeBlind(key, { surviving }, options, () =>
        this.#deleteAfterRead(key, format, options)
      )
    )
  }

  /**
   * Adds the amendments to the stored entry in a write of their own (`amending.ts`). It writes
   * nothing if the entry has gone, or has them all already.
   */
  async #amend<Value>(
    list: string,
    id: string,
    definition: DataTypeCollectionOptions<Value>,
    amendments: readonly Amendment[]
  ): Promise<void> {
    const inner = dataTypeFormat(definition)
    const write: Format<unknown>['write'] = (siblings, _value, writer) => {
      const merged = inner.merge(siblings)
      const store = merged && amended(decodeStore(merged), amendments, writer)
      if (store === undefined) throw new Unchanged()
      return encodeStore(store)
    }
    // The user's role may allow adding the entry, but not editing it. The user has not asked for
    // this write, so a refusal skips it and is no error.
    const check: EntryCheck = amending => {
      try {
        definition.check?.(amending)
      } catch {
        throw new Unchanged()
      }
    }
    const options = { of: definition.of, check: definition.check && check }
    const format = this.formats<unknown>(list, options, () => ({ ...inner, write }))(id)
    const change = { isPut: false, isUrgent: true, valueAfter: () => undefined }
    await this.#dependencies.editor
      .write(entryKey(list, id), format, change, {})
      .catch((error: unknown) => {
        if (!(error instanceof Unchanged)) throw error
      })
  }

  #codecCollection<Value>(
    list: string,
    definition: CodecCollectionOptions<Value>
  ): CodecCollection<Value> {
    const { peer, engineLink, editor, strays } = this.#dependencies
    const format = codecFormat(definition)
    const toRead = (id: string): Format<Value> => strays.noticing([list, id], format)
    const formats = this.formats(list, definition, id =>
      this.#codecUndo.of([list, id], toRead(id), plain(definition.codec), () => editor.nowMs)
    )
    // A codec may be a second view of a data type's list (`outlined-entry.ts`). Repairs need the type.
    if (!('of' in (this.#definitions.get(list) ?? {}))) this.#definitions.set(list, definition)
    strays.listenToContests(other => 'codec' in (this.definitionOf(other) ?? {}))
    const encode = (value: unknown, before?: () => unknown): Uint8Array =>
      plain(definition.codec).encode(validated(definition.schema, value as Value, before))
    return {
      ...collectionReads(this.#dependencies, list, this.formats(list, definition, toRead)),
      ...(isEncrypted(definition.codec) && { isEncrypted: true, keyIds: definition.codec.keyIds }),
      in: scope => this.#codecCollection(scopeOf(list, scope), definition),
      clear: options => this.#clear(list, formats, options),
      put: async (id, context, ...rest) => {
        const [value, options] = rest
        const key = this.#keyToWrite(list, id)
        editor.preparing(key, () => mustHaveValue(rest))
        const entryFormat = formats(id, options?.expiresAt)
        const { sealed } = entryFormat
        const replaced = editor.siblingsCovered(key, context)
        editor.preparing(key, () => mustNameExpiry(options?.expiresAt, replaced, editor))
        const bytes = editor.preparing(key, () =>
          encode(value, () => entryFormat.read(replaced).value)
        )
        const undoneMs = editor.preparing(key, () => entryFormat.expiryOfUndone?.(replaced, value))
        editor.preparing(key, () => mustNameExpiryOfUndo(options?.expiresAt, undoneMs))
        this.dropped.notePut(list, id, value)
        const put = (stored: Uint8Array, named: typeof options): Promise<PutResult> => {
          this.#check(key, entryFormat, stored)
          return editor.writeBlind(
            key,
            { surviving: survivorsOf(context), value: stored },
            options,
            () =>
              peer.put(
                key,
                context,
                stored,
                withStepFlag(asEntryPut(named, undoneMs === 0), entryFormat)
              )
          )
        }
        if (sealed === undefined) return put(bytes, options)
        editor.preparing(key, () => usableContext(context))
        // An encrypted put needs its request id now, because the id is its salt (`sealedFor`).
        const requestId = (options?.requestId ??
          retryIdOf((peer.replicaId + toHex(engineLink.random.bytes(4))) as RequestId)) as RequestId
        return put(sealedFor(requestId, bytes, sealed), { ...options, requestId })
      },
      update: this.#updateMethod(list, definition, formats, encode),
      delete: async (id, context, options) => {
        const key = this.#keyToDelete(list, id)
        const entryFormat = formats(id)
        editor.preparing(key, () => usableContext(context))
        this.#check(key, entryFormat)
        const isForced = options?.force === true
        entryFormat.noteDelete?.(
          (isForced ? editor.siblingsShown(key) : undefined) ?? editor.siblingsCovered(key, context)
        )
        const surviving = isForced ? () => [] : survivorsOf(context)
        return editor.writeBlind(key, { surviving }, options, () =>
          peer.delete(key, context, withStepFlag(options, entryFormat))
        )
      }
    }
  }

  /** A forced delete that is refused if a value cannot be decrypted, or by the check. */
  async #deleteAfterRead(
    key: Key,
    format: Format<unknown>,
    options: WriteOptions | undefined
  ): Promise<DeleteResult> {
    let rounds = 0
    const round: UpdateChange = (_values, siblings) => {
      // The first round deletes. A further round means that somebody has written concurrently, and
      // merges what is left.
      if (rounds++ > 0) return format.merge(siblings)
      const { error } = format.read(siblings)
      if (error?.code === 'ERR_DECRYPTION') throw error
      if (siblings.every(({ value }) => value === undefined)) throw new Unchanged()
      format.check?.(siblings)
      format.noteDelete?.(siblings)
      return undefined
    }
    try {
      const { durable, context } = await this.#dependencies.peer.update(
        key,
        round,
        withStepFlag(options, format)
      )
      return { existed: true, durable, context }
    } catch (error) {
      if (!(error instanceof Unchanged)) throw error
      const { values, context } = await this.#dependencies.peer.get(key, {
        signal: options?.signal,
        timeoutMs: options?.timeoutMs,
        retryOnOverload: options?.retryOnOverload
      })
      return {
        existed: false,
        durable: true,
        // If a value has arrived meanwhile, the caller has not seen it. She then gets a context
        // that no write accepts.
        context: values.length === 0 ? context : withheldContext
      }
    }
  }

  #updateMethod<Value>(
    list: string,
    definition: object,
    formats: Formats<Value>,
    encode?: EntryWriting['encode']
  ): Collection<Value>['update'] {
    const update = async (
      id: string,
      change: Updater<Value>,
      options?: UpdateOptions
    ): Promise<PutResult | undefined> =>
      this.#update(
        this.#keyToWrite(list, id),
        formats(id, options?.expiresAt),
        change,
        options,
        list
      )
    this.writings.set(update, { list, options: definition, formats, ...(encode && { encode }) })
    // The cast is safe, because `update` resolves to `undefined` only if `change` returns that.
    return update as Collection<Value>['update']
  }

  async #update<Value>(
    key: Key,
    format: Format<Value>,
    change: Updater<Value>,
    options: UpdateOptions | undefined,
    list: string
  ): Promise<PutResult | undefined> {
    const { editor, peer } = this.#dependencies
    editor.preparing(key, () => mustBeChange(change))
    const guard = options?.requestId === undefined ? currentUpdateGuard() : undefined
    const guarded = guard?.({ peer, list }, change) ?? change
    const valueAfter = (siblings: readonly SiblingInfo[]): Value => {
      const next = changedValue(format, guarded, siblings)
      if (next === undefined) throw new Unchanged()
      mustNameExpiryOfUndo(options?.expiresAt, format.expiryOfUndone?.(siblings, next))
      return next
    }
    const resolution = Reflect.get(Object(options), resolutionOption) as Resolution | undefined
    try {
      return await this.amending.after(() =>
        editor.write(key, format, { isPut: false, valueAfter, resolution }, options)
      )
    } catch (error) {
      if (error instanceof Unchanged) return undefined
      if (error instanceof AlreadyStored)
        return this.#resultOfUnchanged(key, error.sibling, options)
      throw error
    }
  }

  /**
   * The result of an update that had nothing to write. It names the write whose value the update
   * has left as it was.
   */
  async #resultOfUnchanged(
    key: Key,
    { dot, requestId, writer }: SiblingInfo,
    options: UpdateOptions | undefined
  ): Promise<PutResult> {
    const read = await this.#dependencies.peer.get(key, {
      signal: options?.signal,
      timeoutMs: options?.timeoutMs,
      retryOnOverload: options?.retryOnOverload
    })
    // The caller has seen only this write, so it gets no context that would cover another value.
    const isOnlyValue = read.siblings.every(
      sibling => sibling.dot === dot || sibling.value === undefined
    )
    const context = isOnlyValue ? read.context : noContext
    return {
      context,
      acknowledged: [],
      hinted: [],
      durable: this.#isOnServer(key),
      coordinator: writer ?? '',
      requestId,
      dot,
      siblings: 1,
      w: 0,
      n: read.n
    }
  }

  /**
   * True if a durable peer has the key's value. The owners are known to have it, but they may all
   * be tabs, or peers without a disk.
   */
  #isOnServer(key: Key): boolean {
    const { peer } = this.#dependencies
    const state = peer.sync({ key }).snapshot()
    if (state === 'saved here' || state === 'waiting for the network') return false
    if (state === 'on the server') return true
    // Any other sync state describes another call on this key, and says nothing of the stored
    // value. So the answer is whether the cluster has a durable member. On a full replica the owner
    // that has answered is this peer itself, so only its own disk counts.
    const isOwnAnswer = isFullyReplicated(peer.ring())
    return peer.members().some(({ durable, self }) => durable && (self || !isOwnAnswer))
  }
}

/**
 * Adds the format to a write's options, if the collection has a check. That check may set
 * `format.isStep`, which tells the outbox not to combine this write with earlier unsent ones. A
 * model may allow "draft" to "submitted" to "approved", but refuse both steps as one write.
 */
function withStepFlag<Options>(options: Options, format: Format<unknown>): Options {
  return format.check ? { ...options, [writeStep]: format } : options
}

/** Refuses `put(id, value)` in a collection with a codec. `rest` has the arguments after those two. */
function mustHaveValue(rest: readonly unknown[]): void {
  if (rest.length === 0)
    throw new StoreError(
      'ERR_CONTEXT_REQUIRED',
      'A collection with a codec takes put(id, context, value), with the context of a read, or ' +
        'null for a new entry. An update needs no context. Nothing was written.'
    )
}

export function mustBeChange(change: unknown): void {
  if (typeof change !== 'function')
    throw new StoreError(
      'ERR_OPTIONS',
      `update needs a function that makes the new value of the old one, got ${kindOf(change)}.`
    )
}

/** What the function of an update makes of an entry's siblings. */
export function changedValue<Value>(
  format: Format<Value>,
  change: Updater<Value>,
  siblings: readonly SiblingInfo[]
): Value | undefined {
  const { value, error } = format.read(siblings)
  // The write would supersede the sibling that could not be read.
  if (error !== undefined) throw error
  const next = change(value)
  if (next === undefined && wasChanged(value, () => format.read(siblings).value))
    throw new StoreError(
      'ERR_USAGE',
      'The function of an update changed its argument and returned nothing, so nothing was ' +
        'written. Return the new value.'
    )
  if (next instanceof Promise)
    throw new StoreError(
      'ERR_VALUE_NOT_SERIALIZABLE',
      'The function of an update must not be async. Await what it needs before the call.'
    )
  return next
}

/**
 * True if a value differs from a new read of it. Instances of a codec's classes differ from read to
 * read anyway, so nothing can be said of them.
 */
function wasChanged(value: unknown, readAgain: () => unknown): boolean {
  if (typeof value !== 'object') return false
  const fresh = readAgain()
  return !isSameData(value, fresh) && isSameData(fresh, readAgain())
}

/**
 * Guesses which shown siblings survive a write with this context. Only the running peer can decode
 * a context, but it most likely covers all that is shown. A write without a context supersedes
 * nothing.
 */
function survivorsOf(context: ContextInput): Expected['surviving'] {
  return shown => (context === undefined || context === null ? shown : [])
}

/**
 * Encrypts a put deterministically. A retry is deduplicated only if it has the same bytes, so the
 * salt comes from the request id. That id may be the caller's own, which is normalized first
 * (`folded`), or the stored id of an earlier attempt, which is used as it is. A stored id contains
 * a hash of the value, so the only way to recognize one is to encrypt and compare.
 */
function sealedFor(
  requestId: unknown,
  bytes: Uint8Array,
  seal: NonNullable<Format<unknown>['sealed']>
): Uint8Array {
  const id = String(requestId) as RequestId
  const sealed = seal(bytes, utf8(withoutValue(id)))
  return folded(id) === id || requestOf(id, sealed) === id
    ? sealed
    : seal(bytes, utf8(withoutValue(folded(id))))
}

/** Colons are escaped, so that `in('a:b')` and `in('a').in('b')` are different lists. */
function scopeOf(list: string, scope: string): string {
  if (typeof scope !== 'string')
    throw new StoreError(
      'ERR_KEY_TYPE',
      `in() needs the name of a group of ${JSON.stringify(list)} as a string, got ${kindOf(scope)}.`
    )
  return `${list}:${scope.replaceAll(/[\\:]/g, '\\$&')}`
}

function checkOptions<Options extends object>(name: unknown, options: Options): Options {
  const reader = new OptionReader('collection options', options, [
    'of',
    'version',
    'upgrade',
    'schema',
    'codec',
    'merge',
    'checkMerge',
    'check'
  ])
  const demand = (holds: boolean, problem: string): void =>
    holds ? undefined : reader.problem('ERR_OPTIONS', problem)
  const hasMethods = (option: string, ...methods: readonly string[]): boolean =>
    reader.check(option, () =>
      methods.every(
        each => typeof Reflect.get(Object(plain(reader.get(option))), each) === 'function'
      )
    ) === true
  const lacks = (...names: readonly string[]): boolean =>
    names.every(each => reader.get(each) === undefined)
  demand(
    typeof name === 'string' && name !== '' && !name.includes(':'),
    'the name of a collection must be a text of at least one character and without colons, ' +
      'so that no two collections share a key'
  )
  demand(
    lacks('schema') ||
      reader.check('schema', () => '~standard' in Object(reader.get('schema'))) === true,
    'schema must be a Standard Schema'
  )
  demand(lacks('check') || typeof reader.get('check') === 'function', 'check must be a function')
  if (lacks('of')) {
    const merge = reader.get('merge')
    demand(
      typeof merge === 'function' || merge === 'last-write-wins',
      'give a data type as of, or a merge: ' +
        "a function that makes one value of several, or 'last-write-wins', " +
        'which loses concurrent writes'
    )
    demand(
      hasMethods('codec', 'encode', 'decode'),
      'codec must have encode and decode, e.g. json()'
    )
    demand(lacks('version', 'upgrade'), 'version and upgrade need a data type (of)')
    reader.boolean('checkMerge', false)
  } else {
    demand(
      hasMethods('of', 'read', 'write'),
      'of must be a data type, e.g. record({ title: text() })'
    )
    demand(lacks('codec', 'merge', 'checkMerge'), 'a data type (of) takes no codec and no merge')
    demand(
      lacks('upgrade') || typeof reader.get('upgrade') === 'function',
      'upgrade must be a function'
    )
    demand(lacks('upgrade') || !lacks('version'), 'upgrade needs a version')
    reader.integer('version', 1, 1, Number.MAX_SAFE_INTEGER)
  }
  reader.finish()
  return Object.fromEntries(reader.names.map(each => [each, reader.get(each)])) as Options
}

/**
 * Computes what one write does to an entry: the value before and after, the type errors that it
 * introduces, the fields that it touches, and its size. The app framework's rules query this
 * `WriteEffect` (`../../api/write-effect.ts`), on a device or at a coordinator. Each part is
 * computed when it is first asked for, because decoding is costly.
 *
 * A *misfit* is a type error. A *store* is the decoded CRDT state of an entry. An *original* is the
 * entry as it was before a schema upgrade (`store/crdt/README.md`).
 */
import { formatDot } from '../../../dynamo/core/versions/dot.ts'
import { maximalSiblings } from '../../../dynamo/core/versions/record.ts'
import type { CheckedWrite } from '../../../dynamo/core/write-check.ts'
import type {
  Codec,
  CodecCollectionOptions,
  CollectionOptions,
  DataTypeCollectionOptions
} from '../../api/collections.ts'
import type { DataType } from '../../api/data-types.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import type { EntryChange, Misfit, WriteEffect } from '../../api/write-effect.ts'
import { siblingInfo } from '../../sync/requests/read-results.ts'
import { deviceOf } from '../../crdt/actors.ts'
import {
  leavesIn,
  metadataBytes,
  typeErrorsIn,
  speaksForOthers,
  statedFields
} from '../../crdt/audit.ts'
import { malformedIn, stampBytes } from '../../crdt/conflict-audit.ts'
import { childOf, decodeStore, emptyNode, isSameJson, type DotStore } from '../../crdt/dot-store.ts'
import { dryRunEdit } from '../../crdt/edit.ts'
import { originalsIn } from '../../crdt/originals.ts'
import { hasWellFormedWriters } from '../../crdt/writers.ts'
import { conflictsBeyond, withDismissed, withWinners } from '../../api/losing-values.ts'
import {
  asStored,
  codecFormat,
  dataTypeFormat,
  plain,
  type Decoded,
  type Format
} from './formats.ts'
import { json } from './json-codec.ts'

type Siblings = readonly SiblingInfo[]

/** The CRDT metadata of a value stays below this (`store/crdt/README.md`, "Sizes"). */
const metadataBytesMax = 160_000
const unknownWriters = { ofReplica: () => undefined }
const anyJson = json<unknown>()
const wholeValue: Misfit = { isUnknown: false, path: [] }
const skipText = (): undefined => undefined
const infoOf = (sibling: CheckedWrite['written']): SiblingInfo =>
  siblingInfo(sibling, unknownWriters, skipText)

/** Converts the records of a write into the siblings before it and after it. */
export function changeOf({
  before,
  after,
  written
}: Pick<CheckedWrite, 'before' | 'after' | 'written'>): EntryChange {
  const own = infoOf(written)
  // `maximalSiblings` hides a sibling that another one's writer had seen, and shows only one
  // sibling for each request. The written sibling is always included, even if it is hidden now,
  // because it would show once the sibling that hides it is gone.
  const others = maximalSiblings(after).filter(({ dot }) => formatDot(dot) !== own.dot)
  return {
    before: maximalSiblings(before).map(infoOf),
    after: [...others.map(infoOf), own],
    written: own
  }
}

/**
 * Returns the effect of `change`, whose parts are computed lazily. The effect describes the values
 * as they are stored, so `options` must have neither a schema nor encryption.
 */
export function effectOf(options: CollectionOptions<unknown>, change: EntryChange): WriteEffect {
  const entry = decodeLazily(formatOf(options), change)
  return options.of === undefined
    ? codecEffect(options, change, entry)
    : dataTypeEffect(options as DataTypeCollectionOptions<unknown>, change, entry)
}

/** What both kinds of collection need of the entry. */
interface LazyEntry {
  readonly format: Format<unknown>
  /** The bytes of the write. A delete has none. */
  readonly bytes: Uint8Array
  /** Leaves out the older siblings that cannot be read, which do not count against a write. */
  readonly readable: (siblings: Siblings) => Siblings
  readonly afterSiblings: () => Siblings
  readonly values: Pick<WriteEffect, 'before' | 'isReadable' | 'after' | 'losers' | 'dismissed'>
}

function decodeLazily(format: Format<unknown>, change: EntryChange): LazyEntry {
  const { written } = change
  const readable = (siblings: Siblings): Siblings =>
    siblings.filter(each => each === written || format.read([each]).error === undefined)
  const afterSiblings = once(() => readable(change.after))
  const readAfter = once(() => format.read(afterSiblings()))
  const readBefore = once(() => format.read(change.before))
  const values = {
    before: () => readBefore().value,
    losers: once(() => withWinners(readAfter().value, conflictsBeyond(readAfter(), readBefore()))),
    dismissed: once(() => withDismissed(readBefore(), readAfter())),
    isReadable: () => readAfter().error === undefined,
    after: once(() => {
      const merged = readAfter()
      // With 'last-write-wins', a concurrent delete may win. The written value is validated then.
      const hasLostToDelete = merged.values.length > 0 && merged.value === undefined
      return hasLostToDelete ? format.read([written]).value : merged.value
    })
  }
  return { format, bytes: written.value ?? new Uint8Array(), readable, afterSiblings, values }
}

function largestValueBytes(siblings: Siblings): number {
  return Math.max(0, ...siblings.map(({ value }) => value?.length ?? 0))
}

/** A codec's value is opaque, so it has no fields, no original and no metadata. */
function codecEffect(
  options: CollectionOptions<unknown>,
  change: EntryChange,
  { format, bytes, values }: LazyEntry
): WriteEffect {
  const { version = 1 } = options
  const codec = plain((options as CodecCollectionOptions<unknown>).codec)
  const writtenValues = once(() => format.read([change.written]).values)
  return {
    ...values,
    // An invalid value that the merge ignores would still make each update of the entry fail.
    valuesToFit: () => [...writtenValues(), values.after()],
    version: () => version,
    original: () => undefined,
    misfits: once(() =>
      writtenValues().every(value => encodes(codec, value)) ? [] : [wholeValue]
    ),
    statedFields: () => [],
    leavesOf: () => [],
    speaksForOthers: () => false,
    bytesBefore: () => largestValueBytes(change.before),
    bytesBeyond: () => bytes.length
  }
}

function dataTypeEffect(
  { of, upgrade, version = 1 }: DataTypeCollectionOptions<unknown>,
  change: EntryChange,
  { format, bytes, readable, afterSiblings, values }: LazyEntry
): WriteEffect {
  const type = plain(of)
  const mayUpgrade = upgrade !== undefined
  const storeBefore = once(() => {
    const merged = format.merge(readable(change.before))
    return merged && decodeStore(merged)
  })
  const afterBytes = once(() => format.merge(afterSiblings()) as Uint8Array)
  const storeAfter = once(() => decodeStore(afterBytes()))
  const writtenStore = once(() => decodeStore(bytes))
  // A value that `upgrade` has just made is normalized as a write would store it, with sorted sets.
  // Otherwise the upgrade alone would look like a change.
  const comparable = (value: unknown, store: () => DotStore | undefined): unknown => {
    if (!mayUpgrade || value === undefined) return value
    const wasUpgraded = (store()?.version ?? version) < version
    return wasUpgraded ? asStored(type, value) : value
  }
  const after = once(() => comparable(values.after(), storeAfter))
  return {
    ...values,
    before: once(() => comparable(values.before(), storeBefore)),
    after,
    valuesToFit: () => [after(), ...values.losers()],
    version: () => writtenStore().version,
    original: when => {
      const store = upgrade && (when === 'before' ? storeBefore() : storeAfter())
      if (store === undefined) return undefined
      // An entry that is not upgraded yet is its own original. The version 0 marks an entry that
      // was new in the present version, and so has none.
      const [original] = store.version < version ? [store] : originalsIn(store)
      if (original === undefined || original.version === 0) return undefined
      const value = type.read(original.root)
      const upgraded = asStored(type, upgrade?.(value, original.version))
      return { version: original.version, value, upgraded }
    },
    misfits: once(() => {
      // Ben edits a stale copy, and so writes back a type error that Ada has fixed since. If the
      // merge has her fix, his write adds no error. So errors in the written value only prompt a
      // closer look, and what counts is the errors that the merge has and the entry lacked.
      const hasTypeErrors = typeErrorsIn(type, writtenStore().root).length > 0
      const typeErrors = hasTypeErrors
        ? typeErrorsIn(type, storeAfter().root, storeBefore()?.root)
        : []
      const breaksJson =
        ![after(), ...values.losers()].every(value => encodes(anyJson, value)) &&
        encodes(anyJson, values.before() ?? null)
      const malformed = malformedIn(type, storeAfter(), storeBefore())
      return [
        ...typeErrors,
        ...malformed,
        ...(breaksJson ? [wholeValue] : []),
        ...(hasWellFormedWriters(writtenStore(), storeBefore())
          ? []
          : [{ ...wholeValue, isMetadata: true as const }])
      ]
    }),
    statedFields: peerId => {
      const before = storeBefore()
      return before
        ? statedFields(type, { before, after: storeAfter(), device: deviceOf(peerId), mayUpgrade })
        : []
    },
    leavesOf: name => leavesIn(childOf(storeAfter().root, `.${name}`)),
    speaksForOthers: peerId => {
      const before = storeBefore()
      return (
        !!before &&
        speaksForOthers({ before, after: storeAfter(), device: deviceOf(peerId), mayUpgrade })
      )
    },
    // `bytesBefore` is the entry's size before the write, and `bytesBeyond` its size after the
    // write, for the app's size limit. CRDT metadata grows with each page or process that edits the
    // entry, so an entry could outgrow the limit although its content stays the same. So neither
    // size counts the metadata that the entry had already, nor the *stamps* (the version vectors of
    // its registers). At most `metadataBytesMax` bytes are exempt in this way.
    bytesBefore: () => {
      const before = storeBefore()
      const metadata = before === undefined ? 0 : metadataBytes(before) + stampBytes(before)
      return largestValueBytes(change.before) - Math.min(metadata, metadataBytesMax)
    },
    bytesBeyond: bytesMax => {
      // The common case needs no decoding: even with all metadata, the entry is within the limit.
      const all = change.after.reduce((sum, { value }) => sum + (value?.length ?? 0), 0)
      if (all <= bytesMax) return all
      const before = storeBefore()
      // An upgrade adds a copy of the entry to the metadata.
      const isUpgrade =
        mayUpgrade && before !== undefined && before.version < writtenStore().version
      const metadata = before === undefined ? 0 : metadataBytes(isUpgrade ? storeAfter() : before)
      // Metadata that the write removes is no longer exempt.
      const kept = Math.min(metadata, metadataBytes(storeAfter()))
      const exempt = (store: DotStore): number =>
        Math.min(kept + stampBytes(store), metadataBytesMax)
      return Math.max(
        afterBytes().length - exempt(storeAfter()),
        bytes.length - exempt(writtenStore())
      )
    }
  }
}

/** What a reader gets of these siblings, without those that it cannot read. */
export function mergedEntry(
  options: CollectionOptions<unknown>,
  siblings: readonly CheckedWrite['written'][]
): Decoded<unknown> {
  return formatOf(options).read(siblings.map(infoOf))
}

function formatOf(options: CollectionOptions<unknown>): Format<unknown> {
  return options.of
    ? dataTypeFormat(options as DataTypeCollectionOptions<unknown>)
    : codecFormat({ ...(options as CodecCollectionOptions<unknown>), checkMerge: false })
}

/** What `WriteEffect.leavesOf` gives for a field of this type that a new entry leaves empty. */
export function blankLeavesOf(type: DataType<unknown>): readonly string[] {
  return leavesIn(type.write(emptyNode, type.read(emptyNode), dryRunEdit))
}

/** True if a field differs between two records. The order of an object's keys does not count. */
export function differsIn(field: string, before: unknown, after: unknown): boolean {
  return !isSameJson(Reflect.get(Object(before), field), Reflect.get(Object(after), field))
}

/**
 * True if the codec can encode the value. A modified client can store `-0` or `1e999`, which
 * `JSON.parse` reads but the JSON codec refuses to write. Each later update of such an entry would
 * fail.
 */
function encodes(codec: Codec<unknown>, value: unknown): boolean {
  try {
    codec.encode(value)
    return true
  } catch {
    return false
  }
}

function once<Value>(make: () => Value): () => Value {
  let made: { readonly value: Value } | undefined
  return () => (made ??= { value: make() }).value
}

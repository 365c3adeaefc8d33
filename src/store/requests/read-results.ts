/** A record as callers see it. A page loads this file before the engine. */
import { formatDot } from '../../core/versions/dot.ts'
import { wallTimeMs } from '../../core/versions/hybrid-clock.ts'
import { writerOf, type ReplicaId } from '../../core/identifiers.ts'
import { maximalSiblings, type Sibling, type WholeRecord } from '../../core/versions/record.ts'
import type { Context } from '../api/keys.ts'
import type { GetResult, SiblingInfo } from '../api/requests.ts'
import type { Reading } from './reads.ts'
import { textOf } from '../runtime/text.ts'

/** Finds the member that has a replica. */
interface Writers {
  ofReplica(replica: ReplicaId): { readonly peerId: string } | undefined
}

/** The siblings that callers see, deletes included. Values are copies. */
export function siblingInfos(record: WholeRecord, view: Writers): readonly SiblingInfo[] {
  return maximalSiblings(record).map(sibling => siblingInfo(sibling, view))
}

function siblingInfo({ dot, request, value, wallTime, expiresAtMs }: Sibling<Uint8Array>, view: Writers): SiblingInfo {
  const writerReplica = writerOf(request)
  const bytes = value?.slice()
  const info = {
    value: bytes,
    text: bytes === undefined || isLarge(bytes) ? undefined : textOf(bytes),
    writer: view.ofReplica(writerReplica)?.peerId,
    writerReplica,
    wallTimeMs: wallTimeMs(wallTime),
    hybridTime: wallTime,
    expiresAt: expiresAtMs,
    requestId: request,
    dot: formatDot(dot)
  }
  return isLarge(bytes) ? Object.defineProperty(info, 'text', textProperty) : info
}

/**
 * A large value becomes text only when the text is asked for. Texts fill the heap, and bytes do
 * not: a write of 1 MiB that wakes 1,000 feeds at once would otherwise take 1 GiB of the heap.
 */
function isLarge(value: Uint8Array | undefined): boolean {
  return value !== undefined && value.length > 4096
}

const largeTexts = new WeakMap<SiblingInfo, string | undefined>()

const textProperty = {
  enumerable: true,
  configurable: true,
  get(this: SiblingInfo): string | undefined {
    if (!largeTexts.has(this)) largeTexts.set(this, textOf(this.value as Uint8Array))
    return largeTexts.get(this)
  }
}

const textsProperty = {
  enumerable: true,
  configurable: true,
  get(this: Pick<GetResult, 'siblings'>): GetResult['texts'] {
    return textsOf(this.siblings)
  }
}

function textsOf(siblings: readonly SiblingInfo[]): GetResult['texts'] {
  return siblings.filter(({ value }) => value !== undefined).map(({ text }) => text)
}

/** Adds the `texts` of the siblings to a result. */
export function withTexts<Result extends Pick<GetResult, 'siblings'>>(result: Result): Result & Pick<GetResult, 'texts'> {
  if (!result.siblings.some(({ value }) => isLarge(value))) return Object.assign(result, { texts: textsOf(result.siblings) })
  return Object.defineProperty(result, 'texts', textsProperty) as Result & Pick<GetResult, 'texts'>
}

/** Seals a context once, when it is asked for: most reads are never written back, and a seal costs more than the rest of the result. */
export type SealedContext = () => Uint8Array

const seal = Symbol('seal')

/** One getter for all results. A getter of its own would keep each result alive until the next full garbage collection. */
const contextProperty = {
  enumerable: true,
  configurable: true,
  get(this: { readonly [seal]: SealedContext }): Uint8Array {
    return this[seal]()
  }
}

export function withContext<Result>(result: Result, context: SealedContext): Result & { readonly context: Context } {
  let sealed: Uint8Array | undefined
  Object.defineProperty(result, seal, { value: () => (sealed ??= context()) })
  return Object.defineProperty(result, 'context', contextProperty) as Result & { readonly context: Context }
}

/** What callers see of a key. */
export type Shown = Pick<Reading, 'record' | 'from'>

export function getResult(outcome: Shown & Pick<Reading, 'replied' | 'r' | 'n'>, view: Writers, context: SealedContext): GetResult {
  const { values, siblings, from } = contents(outcome, view)
  return withContext(withTexts({ values, siblings, from, replied: outcome.replied, r: outcome.r, n: outcome.n }), context)
}

export function contents({ record, from }: Shown, view: Writers): Pick<GetResult, 'values' | 'siblings' | 'from'> {
  const siblings = siblingInfos(record, view)
  const live = siblings.filter(({ value }) => value !== undefined)
  return { values: live.map(({ value }) => value as Uint8Array), siblings, from }
}

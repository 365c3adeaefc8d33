/** Dots and contexts as bytes, in their canonical form; `record-codec.ts` has the messages. */
import { partAsHex } from '../bytes.ts'
import { counterOf, emptyContext, type CausalContext } from './causal-context.ts'
import type { Reader, Writer } from '../codec.ts'
import { compareDots, type Dot } from './dot.ts'
import { StoreError } from '../errors.ts'
import { identifierBytes, type Actor } from '../identifiers.ts'
import { counterMax, frameBytesMax } from '../limits.ts'
import type { VectorEntry } from './version-vector.ts'

const REPEATED_LOOSE = [4] as const
/** Most bytes of a dot. */
export const dotBytesMax = 32

/** Writes the fields of a dot into the current message. */
export function writeDot(out: Writer, dot: Dot): void {
  out.hex(1, dot.actor)
  out.uint(2, dot.counter)
}

/** Reads a dot to the end of its message. */
export function readDot(reader: Reader): Dot {
  let actor: Actor | undefined
  let counter = 0
  for (let field = reader.field(); field !== 0; field = reader.field()) {
    if (field === 1) actor = reader.hex(identifierBytes.actor) as Actor
    else if (field === 2) counter = reader.uint(counterMax)
    else reader.unknown(field)
  }
  if (actor === undefined || counter === 0) throw malformed('a dot lacks its actor or its counter')
  return { actor, counter }
}

/**
 * Writes the fields of a context into the current message: its vector as three lists of equal length, which takes a third less than a list
 * of entries.
 */
export function writeContext(out: Writer, { vector, loose }: CausalContext): void {
  if (vector.size === 0) return
  out.hex(1, [...vector.keys()].join(''))
  out.message(2, list => vector.forEach(({ counter }) => list.varint(counter)))
  out.message(3, list => vector.forEach(({ stamp }) => list.varint(stamp)))
  for (const dot of loose) out.message(4, nested => writeDot(nested, dot))
}

/**
 * Reads a context to the end of its message.
 *
 * @throws `ERR_WIRE_*` when it is not the canonical form of a context
 */
export function readContext(reader: Reader): CausalContext {
  if (reader.remaining === 0) return emptyContext
  let actors: readonly Actor[] = []
  let counters: readonly number[] = []
  let stamps: readonly number[] = []
  const loose: Dot[] = []
  for (let field = reader.field(REPEATED_LOOSE); field !== 0; field = reader.field(REPEATED_LOOSE)) {
    if (field === 1) actors = readActors(reader.bytes(frameBytesMax))
    else if (field === 2) counters = readNumbers(reader.message(frameBytesMax))
    else if (field === 3) stamps = readNumbers(reader.message(frameBytesMax))
    else if (field === 4) loose.push(readDot(reader.message(dotBytesMax)))
    else reader.unknown(field)
  }
  if (actors.length === 0 || counters.length !== actors.length || stamps.length !== actors.length) throw malformed('its lists do not match')
  const vector = new Map<Actor, VectorEntry>(
    actors.map((actor, index) => [actor, { counter: counters[index] as number, stamp: stamps[index] as number }])
  )
  const context = { vector, loose: loose.length === 0 ? emptyContext.loose : loose }
  checkLoose(context)
  return context
}

function readActors(bytes: Uint8Array): readonly Actor[] {
  if (bytes.length % identifierBytes.actor !== 0) throw malformed('an actor is cut short')
  const actors: Actor[] = []
  for (let start = 0; start < bytes.length; start += identifierBytes.actor) {
    const actor = partAsHex(bytes, start, start + identifierBytes.actor) as Actor
    if (actor <= (actors.at(-1) ?? '')) throw malformed('actors are out of order')
    actors.push(actor)
  }
  return actors
}

function readNumbers(list: Reader): readonly number[] {
  const numbers: number[] = []
  while (list.remaining > 0) numbers.push(list.varint())
  return numbers
}

function checkLoose(context: CausalContext): void {
  let last: Dot | undefined
  for (const dot of context.loose) {
    if (last !== undefined && compareDots(last, dot) >= 0) throw malformed('dots are out of order')
    if (!context.vector.has(dot.actor)) throw malformed('a loose dot has an unknown actor')
    if (dot.counter <= counterOf(context, dot.actor) + 1) throw malformed('a loose dot belongs into the version vector')
    last = dot
  }
}

function malformed(what: string): StoreError {
  return new StoreError('ERR_WIRE_MALFORMED', `The bytes are not a valid context: ${what}.`)
}

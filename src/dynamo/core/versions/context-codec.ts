/**
 * Encodes dots and causal contexts as bytes, in their canonical form. `record-codec.ts` encodes the
 * records that contain them.
 *
 * A *dot* names one write by its actor and a counter. A context is a version vector, plus *loose*
 * dots. If it has an actor's writes 1, 2 and 5, the vector says 2, and write 5 is a loose dot. Each
 * entry of the vector also has a *stamp*, a logical time. When a context gets too many entries,
 * those with the lowest stamps are dropped.
 *
 * The fields of a context are 1 for the actors, 2 for their counters, 3 for their stamps, and a
 * repeated 4 for each loose dot.
 */
import { partAsHex } from '../bytes/bytes.ts'
import { counterOf, emptyContext, type CausalContext } from './causal-context.ts'
import type { Reader, Writer } from '../bytes/codec.ts'
import { compareDots, type Dot } from './dot.ts'
import { StoreError } from '../errors.ts'
import { identifierBytes, type Actor } from '../identifiers.ts'
import { counterMax, frameBytesMax } from '../limits.ts'
import type { VectorEntry, VersionVector } from './version-vector.ts'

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
 * Writes the fields of a context into the current message: its vector as three lists of equal
 * length, which takes a third less than a list of entries.
 */
export function writeContext(out: Writer, { vector, loose }: CausalContext): void {
  if (vector.size === 0) return
  const actors = out.begin(1, vector.size * identifierBytes.actor)
  for (const actor of vector.keys()) out.rawHex(actor)
  out.end(actors)
  const counters = out.begin(2)
  for (const { counter } of vector.values()) out.varint(counter)
  out.end(counters)
  const stamps = out.begin(3)
  for (const { stamp } of vector.values()) out.varint(stamp)
  out.end(stamps)
  for (const dot of loose) out.message(4, nested => writeDot(nested, dot))
}

/**
 * Reads a context to the end of its message.
 *
 * @throws `ERR_WIRE_*` when it is not the canonical form of a context
 */
export function readContext(reader: Reader): CausalContext {
  if (reader.remaining === 0) return emptyContext
  const actors = atList(reader, 1).bytes(frameBytesMax)
  const counters = atList(reader, 2).message(frameBytesMax)
  const stamps = atList(reader, 3).message(frameBytesMax)
  const vector = readVector(actors, counters, stamps)
  const loose: Dot[] = []
  for (let field = reader.field(REPEATED_LOOSE); field !== 0; field = reader.field(REPEATED_LOOSE))
    loose.push(field === 4 ? readDot(reader.message(dotBytesMax)) : reader.unknown(field))
  const context = { vector, loose: loose.length === 0 ? emptyContext.loose : loose }
  checkLoose(context)
  return context
}

function atList(reader: Reader, field: number): Reader {
  if (reader.field() !== field) throw malformed('one of its lists is missing')
  return reader
}

function readVector(actors: Uint8Array, counters: Reader, stamps: Reader): VersionVector {
  if (actors.length === 0 || actors.length % identifierBytes.actor !== 0)
    throw malformed('an actor is cut short')
  const vector = new Map<Actor, VectorEntry>()
  let last: Actor | undefined
  for (let start = 0; start < actors.length; start += identifierBytes.actor) {
    const actor = partAsHex(actors, start, start + identifierBytes.actor) as Actor
    if (last !== undefined && actor <= last) throw malformed('actors are out of order')
    if (counters.remaining === 0 || stamps.remaining === 0)
      throw malformed('its lists do not match')
    vector.set(actor, { counter: counters.varint(), stamp: stamps.varint() })
    last = actor
  }
  if (counters.remaining + stamps.remaining > 0) throw malformed('its lists do not match')
  return vector
}

function checkLoose(context: CausalContext): void {
  let last: Dot | undefined
  for (const dot of context.loose) {
    if (last !== undefined && compareDots(last, dot) >= 0) throw malformed('dots are out of order')
    if (!context.vector.has(dot.actor)) throw malformed('a loose dot has an unknown actor')
    if (dot.counter <= counterOf(context, dot.actor) + 1)
      throw malformed('a loose dot belongs into the version vector')
    last = dot
  }
}

function malformed(what: string): StoreError {
  return new StoreError('ERR_WIRE_MALFORMED', `The bytes are not a valid context: ${what}.`)
}

/**
 * The vector clocks of the paper, from a stored record. A record has one clock for all its
 * siblings. Each sibling has its dot, and the dots of the writes that it has superseded.
 */
import {
  covers,
  emptyContext,
  withDots,
  type Actor,
  type CausalContext,
  type Dot,
  type Sibling,
  type StoredRecord
} from 'dynamesh/core'

type Sized = Pick<Uint8Array, 'length'>

export interface ClockEntry extends Dot {
  /**
   * Lower counters that the clock does not include, as ranges. If edge-1 coordinates two concurrent
   * writes as its 2 and 3, the second has the clock "edge-1 3 without 2".
   */
  readonly gaps: readonly (readonly [first: number, last: number])[]
}

export interface Clock {
  readonly entries: readonly ClockEntry[]
  /** The record may have forgotten old entries of this clock. */
  readonly isPartial: boolean
}

/** A put names at least this many of the writes that it has seen, so a shorter list has lost none. */
const namedWritesMin = 7

export function clockOfContext({ vector, loose }: CausalContext): Clock {
  const entries = [...vector].map(([actor, entry]) => {
    let { counter } = entry
    const gaps: [number, number][] = []
    for (const dot of loose.filter(each => each.actor === actor)) {
      if (dot.counter > counter + 1) gaps.push([counter + 1, dot.counter - 1])
      counter = dot.counter
    }
    return { actor, counter, gaps }
  })
  return { entries: entries.filter(({ counter }) => counter > 0), isPartial: false }
}

export function clockOfSibling(record: StoredRecord<Sized>, sibling: Sibling<Sized>): Clock {
  if (record.siblings.length === 1) return clockOfContext(record.context)
  // The list also has markers, such as that of an expiry. No context covers their dots.
  const past = sibling.superseded.map(({ dot }) => dot).filter(dot => covers(record.context, dot))
  const named = clockOfContext(withDots(emptyContext, [...past, sibling.dot]))
  if (sibling.superseded.length < namedWritesMin) return named
  // A gap may now be a write that was seen and forgotten. Only another sibling is surely unseen.
  const entries = named.entries.map(({ actor, counter }) => ({
    actor,
    counter,
    gaps: record.siblings
      .filter(
        other => other !== sibling && other.dot.actor === actor && other.dot.counter < counter
      )
      .map(({ dot }) => [dot.counter, dot.counter] as const)
  }))
  return { entries, isPartial: true }
}

/** The dot in a text such as `SiblingInfo.dot`. */
export function parseDot(text: string): Dot {
  const [actor, counter] = text.split(':')
  return { actor: actor as Actor, counter: Number(counter) }
}

/**
 * Counters, sets and records against a model that keeps every edit with its whole causal history,
 * under every order of merging four replicas.
 */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { dataTypeFormat } from '../../../../src/store/peer/collections/formats.ts'
import { counter, number, record, set } from '../../../../src/store/crdt/data-types.ts'
import type { DataType } from '../../../../src/store/api/data-types.ts'
import { decodeStore, encodeStore } from '../../../../src/store/crdt/dot-store.ts'
import { mergeStores } from '../../../../src/store/crdt/merge.ts'
import type { SiblingInfo } from '../../../../src/store/api/requests.ts'
import { sample } from '../../../setup/sample.ts'
import { siblingsOf } from './pages.ts'

interface Step {
  readonly at: number
  /** Merged in before the edit. */
  readonly from: number
  readonly name: 'a' | 'b'
  readonly amount: number
  readonly removes: boolean
  readonly wallMs: number
}

interface Edit extends Step {
  /** Unique, and above 0. */
  readonly id: number
  readonly past: readonly Edit[]
}

const names = ['a', 'b'] as const
const steps = fc.array(
  fc.record({
    at: fc.nat(3),
    from: fc.nat(5),
    name: fc.constantFrom(...names),
    amount: fc.constantFrom(-2, -1, 1, 3),
    removes: fc.constantFrom(false, false, true),
    wallMs: fc.nat(30)
  }),
  { minLength: 1, maxLength: 20, size: 'max' }
)

/**
 * Two concurrent edits at the smallest times that a clock can show. Random cases seldom end like
 * this.
 */
const earliestClocks = [2, 0].map((wallMs, at): Step => ({
  at,
  from: at,
  name: 'a',
  amount: 1,
  removes: false,
  wallMs
}))

const orders = <Each>(all: readonly Each[]): Each[][] =>
  all.length === 0
    ? [[]]
    : all.flatMap((first, index) => orders(all.toSpliced(index, 1)).map(rest => [first, ...rest]))
const sum = (edits: readonly Edit[]): number =>
  edits.reduce((total, { amount }) => total + amount, 0)
/** Edits of a name that no removal of it has seen. */
const standing = (edits: readonly Edit[], name: string) =>
  edits.filter(
    edit =>
      edit.name === name &&
      !edit.removes &&
      !edits.some(other => other.removes && other.name === name && other.past.includes(edit))
  )
const maximal = (edits: readonly Edit[]) =>
  edits.filter(edit => !edits.some(({ past }) => past.includes(edit)))
const present = (edits: readonly Edit[]) => names.filter(name => standing(edits, name).length > 0)

async function holds<Value>(
  of: DataType<Value>,
  first: Value,
  change: (value: Value, edit: Edit) => Value,
  model: (edits: readonly Edit[]) => unknown
) {
  const format = dataTypeFormat({ of })
  const write = (siblings: SiblingInfo[], value: Value, actor: string, wallMs: number) =>
    format.write(siblings, value, {
      device: 'none',
      number: 1,
      actorsMax: Infinity,
      retiresLate: false,
      wallMs,
      isPut: false,
      nextDot: seen => ({ actor, counter: (seen.get(actor) ?? 0) + 1 }),
      expectTrace: () => undefined,
      request: undefined,
      hasSucceeded: () => true,
      noteSuccess: () => undefined
    })
  const run = (all: readonly Step[]): void => {
    const start = { bytes: write([], first, 'first', 0), edits: [] as readonly Edit[] }
    const replicas = [start, start, start, start]
    for (const [index, step] of all.entries()) {
      const met = [replicas[step.at], replicas[step.from]].filter(each => each !== undefined)
      const siblings = siblingsOf(...met.map(({ bytes }) => bytes))
      const edit = {
        ...step,
        id: 10 + index,
        past: [...new Set(met.flatMap(({ edits }) => edits))]
      }
      const value = format.read(siblings).value as Value
      expect(value).toEqual(model(edit.past))
      replicas[step.at] = {
        bytes: write(siblings, change(value, edit), `r${step.at}`, step.wallMs),
        edits: [...edit.past, edit]
      }
    }
    const stores = replicas.map(({ bytes }) => decodeStore(bytes))
    const merges = orders(stores)
      .flatMap(order => [
        mergeStores(order),
        mergeStores([mergeStores(order.slice(0, 3)), mergeStores(order.slice(2))])
      ])
      .map(encodeStore)
    expect(new Set(merges.map(bytes => Buffer.from(bytes).toString())).size).toBe(1)
    expect(format.read(siblingsOf(merges[0])).value).toEqual(
      model([...new Set(replicas.flatMap(({ edits }) => edits))])
    )
  }
  await fc.assert(fc.property(steps, run), { numRuns: sample(100), examples: [[earliestClocks]] })
}

test('a counter is the sum of all changes', () =>
  holds(counter(), 0, (value, { amount }) => value + amount, sum))

test('a set has the elements with an add that no removal has seen', () =>
  holds(
    set(),
    [],
    (value, { name, removes }) =>
      removes ? value.filter(each => each !== name) : [...value, name],
    present
  ))

test('a field of a record has an edit that no other has seen, whatever the clocks say: the latest of those', () => {
  const times = new WeakMap<Edit, number>()
  // The defaults that the first update filled in have the time 0, and each edit is later than all
  // that it has seen.
  const timeOf = (edit: Edit): number => {
    const time =
      times.get(edit) ??
      Math.max(
        edit.wallMs,
        1,
        ...edit.past.filter(({ name }) => name === edit.name).map(each => timeOf(each) + 1)
      )
    times.set(edit, time)
    return time
  }
  const last = (edits: readonly Edit[], name: string) =>
    maximal(edits.filter(edit => edit.name === name)).sort(
      (x, y) => timeOf(y) - timeOf(x) || y.id - x.id
    )[0]?.id ?? 0
  return holds(
    record({ a: number(), b: number() }),
    { a: 0, b: 0 },
    (value, { name, id }) => ({ ...value, [name]: id }),
    edits => ({ a: last(edits, 'a'), b: last(edits, 'b') })
  )
})

test.each([
  '',
  '{}',
  '[1,[],[]]',
  '[1,[["a",-1]],[[],[]]]',
  '[1,[],[[["a",1,0,"{"]],[]]]',
  `[1,[],${'[[],[["a",'.repeat(99)}[[],[]]${']]]'.repeat(99)}]`
])('malformed state %# is refused', text => {
  expect(() => decodeStore(Buffer.from(text))).toThrow(
    expect.objectContaining({ code: 'ERR_VALUE_MALFORMED' })
  )
})

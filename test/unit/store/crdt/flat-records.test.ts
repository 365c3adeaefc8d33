/** The shortcut for flat records gives what the general reader gives, also for damaged values. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import type { DataType } from '../../../../src/store/api/data-types.ts'
import type { SiblingInfo } from '../../../../src/store/api/requests.ts'
import { authored } from '../../../../src/store/crdt/authored.ts'
import {
  counter,
  flag,
  lastWriteWins,
  number,
  record,
  register,
  storedAs,
  text
} from '../../../../src/store/crdt/data-types.ts'
import { flatReaders } from '../../../../src/store/crdt/flat-records.ts'
import { multiValue } from '../../../../src/store/crdt/multi-value.ts'
import { dataTypeFormat, type Format } from '../../../../src/store/peer/collections/formats.ts'
import { textOf, utf8 } from '../../../../src/store/support/text.ts'
import { siblingsOf, World } from './pages.ts'

const fields = {
  title: text(),
  'a "b" [c]\\ ü': lastWriteWins(number()),
  done: storedAs('$finished', flag()),
  extra: register<unknown>(null)
}
const task = record(fields)
type Task = ReturnType<typeof task.read>

const tasks: fc.Arbitrary<Task> = fc.record(
  {
    title: fc.string({
      unit: fc.constantFrom('a', '"', '\\', '\n', ']', ',', 'é', '😀', '\ud800')
    }),
    'a "b" [c]\\ ü': fc.double({ noNaN: true, noDefaultInfinity: true }),
    done: fc.boolean(),
    extra: fc.jsonValue({ maxDepth: 2 })
  },
  { noNullPrototype: true }
)

const formatOf = (of: DataType<unknown>, more = {}): Format<unknown> =>
  dataTypeFormat({ of, ...more })

/** Programs that read what `task` has written. */
const readers: readonly Format<unknown>[] = [
  formatOf(task),
  formatOf(authored(task)),
  formatOf(task, { version: 2, upgrade: (old: Task) => ({ ...old, title: 'upgraded' }) }),
  formatOf(task, { schema: z.looseObject({ title: z.string().max(2) }) }),
  formatOf(record({ title: text() })),
  formatOf(record({ ...fields, added: text('none') })),
  formatOf(record({ ...fields, title: number() })),
  formatOf(record({ ...fields, title: counter() })),
  formatOf(record({ ...fields, title: multiValue(text()) })),
  formatOf(record({ ...fields, title: record({ inner: text() }) })),
  formatOf(record({ ...fields, extra: register('', z.string()) }))
]

const writers = [
  '12D3KooWA5Dzk4Cr1feZvqhwEpbvKupEWLQVrEE8CA1t7jCxCPCx',
  '12D3KooWNbf8gGpFZbG8Mejnhcy4L15NtCzH9tWHRYU1ExxQSupJ'
] as const

/** Ada creates the entry. Ben edits it after her, or beside her if `isConcurrent`. */
function stored(first: Task, second?: Task, isConcurrent = false, version = 1): string {
  const world = new World(prng(1))
  const format = dataTypeFormat({ of: task, version })
  const created = world.open(writers[0]).put(format, [], first)
  const edited =
    second && world.open(writers[1]).put(format, isConcurrent ? [] : siblingsOf(created), second)
  const siblings = siblingsOf(isConcurrent || !edited ? created : undefined, edited)
  return textOf(format.merge(siblings) as Uint8Array) as string
}

/** Only a sibling with a `text` can take the shortcut. */
function expectBothToAgree(storedText: string, more: Partial<SiblingInfo> = {}): void {
  const value = utf8(storedText.toWellFormed())
  const sibling = { ...(siblingsOf(value)[0] as SiblingInfo), ...more }
  for (const format of readers) {
    const quick = format.read([{ ...sibling, text: textOf(value) }])
    const general = format.read([sibling])
    expect(quick).toStrictEqual(general)
    expect(JSON.stringify(quick)).toBe(JSON.stringify(general))
  }
}

test('an entry without a conflict takes the shortcut, also after an edit', async () => {
  await fc.assert(
    fc.property(tasks, fc.option(tasks, { nil: undefined }), (first, second) => {
      const read = flatReaders.get(task.read)?.(stored(first, second))
      expect(read).toEqual(JSON.parse(JSON.stringify(second ?? first)))
    })
  )
})

test('both readers agree on written entries, whatever the type that reads them', async () => {
  const entries = fc
    .tuple(tasks, fc.option(tasks, { nil: undefined }), fc.boolean(), fc.constantFrom(1, 2, 12))
    .map(history => stored(...history))
  await fc.assert(
    fc.property(entries, fc.constantFrom({}, { expiresAt: 1_900_000_000_000 }), expectBothToAgree)
  )
})

test('both readers agree wherever a character is lost, added or changed', () => {
  const whole = stored({ title: 'a"', 'a "b" [c]\\ ü': 10, done: true, extra: { x: [null] } })
  const junk = ['', '0', '-', '"', '\\', ',', ']', ' ', '\n', '.5', '9999']
  for (let at = 0; at <= whole.length; at++)
    for (const [index, added] of junk.entries())
      expectBothToAgree(whole.slice(0, at) + added + whole.slice(at + ((at + index) % 2)))
})

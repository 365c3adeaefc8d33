/**
 * Calls whose signatures 0.4.0 has changed, as programs of 0.3.0 and of 0.4.0 write them. The
 * compiler checks this file too.
 */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, expectTypeOf, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { defineAction, type ActionDefinition, type Applying } from '../../../src/entry/actions.ts'
import { filesHandler, folderStorage, type FilesHandler } from '../../../src/entry/files-server.ts'
import { text, type Collection } from '../../../src/entry/nodejs.ts'
import type { useEntries, useEntry } from '../../../src/entry/react.ts'
import type { RenderedEntries } from '../../../src/entry/rendered.ts'
import { startPeer, temporaryFolder } from '../../setup/peers.ts'

const facts = { user: 'ada', peerId: 'phone', id: '1', strict: { r: 1, sloppy: false } } as const
const claims = { claim: () => Promise.resolve(true), release: () => Promise.resolve(true) }
const steps = {
  update: () => Promise.resolve(),
  once: (requestId: string) => ({ requestId, w: 1, sloppy: false }) as const
}

test('deleteGroup can be given to map, and its result is void or what it has deleted', async () => {
  const folder = await temporaryFolder()
  const handle = filesHandler({ storage: folderStorage(folder), login: () => undefined })
  const groups = ['a', 'b', 'c', 'd']
  for (const group of groups) {
    mkdirSync(join(folder, 'ada', group), { recursive: true })
    writeFileSync(join(folder, 'ada', group, '0'.repeat(32)), 'x')
  }

  const mapped: Promise<void>[] = ['a', 'b'].map(handle.deleteGroup)
  await Promise.all(mapped)
  const remove = (group: string): Promise<void> => handle.deleteGroup(group)
  await remove('c')
  const wrapper: Pick<FilesHandler, 'deleteGroup'> = {
    deleteGroup: (group, options) => handle.deleteGroup(group, options)
  }
  const deleted = await wrapper.deleteGroup('d', { subgroups: true })
  expect({ ...deleted }).toEqual({ files: 1, bytes: 1 })
  for (const group of groups) expect((await handle.list(group)).files).toEqual([])
  expectTypeOf<() => Promise<typeof deleted>>().toExtend<FilesHandler['deleteGroup']>()
})

test('liveEntry can be given to map', async () => {
  const notes = (await startPeer()).collection('notes', { of: text() })
  await Promise.all([notes.put('a', 'tea'), notes.put('b', 'milk')])
  const lives = ['a', 'b'].map(notes.liveEntry)
  for (const live of lives) onTestFinished(live.subscribe(() => {}))
  await expect.poll(() => lives.map(live => live.snapshot().value)).toEqual(['tea', 'milk'])
})

test('a test of 0.3.0 calls its own decide without sentAt, and its apply without step', async () => {
  const pay = defineAction({
    input: z.number(),
    decide: (cents, { user }) => ({ cents, user }),
    apply: ({ cents }, { once }) => `${once('pay').requestId} ${cents}`
  })
  const plan = { cents: 5, user: 'ada' }
  expect(await pay.decide(5, { ...facts, ...claims })).toEqual(plan)
  expect(pay.apply(plan, { ...facts, ...steps })).toBe('pay 5')
})

test('decide and apply of 0.4.0 can count on sentAt and step, however they are typed', async () => {
  const charge = ({ step }: Applying, cents: number) => step('charge', () => cents)
  const pay: ActionDefinition<z.ZodNumber, number> = {
    input: z.number(),
    decide: (cents, { sentAt }) => cents + sentAt,
    apply: (cents, applying) => charge(applying, cents)
  }
  const step = (name: string): Promise<never> => Promise.resolve(name as never)
  expect(await pay.decide(5, { ...facts, ...claims, sentAt: 2 })).toBe(7)
  expect(await pay.apply(7, { ...facts, ...steps, step })).toBe('charge')
})

test('the hooks take the type of a value from the collection, or else from the rendered rows', () => {
  const wrapper =
    (many: typeof useEntries, one: typeof useEntry, notes: Collection<string>) =>
    (
      range: Parameters<typeof many>[1],
      read: Parameters<typeof one>[2],
      initial: RenderedEntries<string>
    ) => [
      many(notes, range).entries[0]?.value,
      one(notes, 'a', read).value,
      many(undefined, { initial }).entries[0]?.value
    ]
  expectTypeOf(wrapper).returns.returns.toEqualTypeOf<(string | undefined)[]>()
})

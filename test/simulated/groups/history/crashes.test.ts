/**
 * A device is killed after a random number of events of the simulator, and so between any two of
 * its commits. Its history and its bin must then tell exactly what has happened to the entries.
 */
import { expect, test } from 'vitest'
import { isStoreError } from '../../../../src/dynamo/core/errors.ts'
import { prng, type Prng } from '../../../../src/dynamo/core/prng.ts'
import { moveEntry } from '../../../../src/entry/public.ts'
import type { SignedLine } from '../../../../src/groups/api/history.ts'
import { GroupHistory } from '../../../../src/groups/history/group-history.ts'
import { sample } from '../../../setup/sample.ts'
import { family, milk } from './family.ts'

type Item = typeof milk
type Family = Awaited<ReturnType<typeof family>>
type Page = Awaited<ReturnType<Family['online']>>
type Items = Page['items']

const ids = ['a', 'b', 'c', 'd']
const crashesPerSeed = 25
/** Some titles are long, so that their changes are splices. */
const padding = ' and more'.repeat(70)

/** The titles that calls have written. One whose call has resolved must have its line. */
interface Ledger {
  readonly tried: Set<string>
  readonly acknowledged: Set<string>
}

async function act(random: Prng, { peer }: Page, items: Items, ledger: Ledger): Promise<void> {
  const [id = '', other = ''] = [0, 1].map(() => ids[random.below(ids.length)])
  const newTitle = (): string => {
    const title = `<${ledger.tried.size}>${random.below(3) === 0 ? padding : ''}`
    ledger.tried.add(title)
    return title
  }
  const options = random.below(2) === 0 ? ({ until: 'saved here' } as const) : {}
  const kinds: readonly (() => Promise<unknown>)[] = [
    async (title = newTitle()) => {
      await items.put(id, { ...milk, title }, options)
      ledger.acknowledged.add(title)
    },
    async (title = newTitle()) => {
      const edit = (old = milk): Item => ({ ...old, title, amount: old.amount + 1 })
      await items.update(id, edit, options)
      ledger.acknowledged.add(title)
    },
    () =>
      Promise.all(
        Array.from('typed', letter =>
          items.update(id, old => old && { ...old, title: old.title + letter }, options)
        )
      ),
    () => items.delete(id, options),
    async (title = newTitle()) => {
      await peer.batch(batch => {
        if (other !== id) batch.delete(items, other)
        batch.put(items, id, { ...milk, title })
      }, options)
      ledger.acknowledged.add(title)
    },
    () => moveEntry(items, id, { newId: other }),
    async () => {
      for (const line of await items.history.bin({ limit: 1 })) await items.history.restore(line)
    },
    async () => (random.below(4) === 0 ? items.clear() : undefined)
  ]
  await kinds[random.below(kinds.length)]?.().catch((error: unknown) => {
    // A move is refused if it leads to its own id, or to one that is taken.
    if (!isStoreError(error) || !/^ERR_(OPTIONS|CONFLICT)$/.test(error.code)) throw error
  })
}

/** Applies the lines from the oldest on. Each must begin with what those before it have left. */
function replayed(lines: readonly SignedLine<Item>[]) {
  const entries = new Map<string, Item>()
  const bin = new Map<string, Item>()
  for (const { entry, type, before, after, to, lacksValues } of lines.toReversed()) {
    const old = entries.get(entry)
    expect(lacksValues).toBeUndefined()
    if (type === 'edited') expect(old).toMatchObject(before ?? {})
    else if (type === 'restored') expect(after).toEqual(bin.get(entry))
    else if (after === undefined) expect(before).toEqual(old)
    if (type === 'added' || type === 'restored') expect(old).toBeUndefined()
    bin.delete(entry)
    if (type === 'deleted') bin.set(entry, old as Item)
    if (type === 'deleted' || to !== undefined) entries.delete(entry)
    else entries.set(entry, { ...old, ...after } as Item)
  }
  return { entries, bin }
}

async function mustBeTrue({ run }: Family, { items, past }: Page, ledger: Ledger): Promise<void> {
  const lines = await run(past.lines({ limit: 10_000 }))
  const told = replayed(lines)
  const { entries } = await run(items.entries())
  expect(new Map(entries.map(({ id, value }) => [id, value]))).toEqual(told.entries)
  const bin = await run(past.bin())
  expect(new Map(bin.map(({ entry, before }) => [entry, before]))).toEqual(told.bin)
  const written = lines.flatMap(({ type, after }) =>
    (type === 'added' || type === 'edited') && ledger.tried.has(after?.title ?? '')
      ? [after?.title]
      : []
  )
  expect(written).toEqual([...new Set(written)])
  expect(written).toEqual(expect.arrayContaining([...ledger.acknowledged]))
}

const seeds = Array.from({ length: sample(8) }, (_, at) => at + 1)

test.for(seeds)('the history has exactly the changes that happened (seed %i)', async seed => {
  const all = await family()
  const { world, ada, ben, online, offline, until, leave, warnings } = all
  const random = prng(`crashes ${seed}`)
  const ledger: Ledger = { tried: new Set(), acknowledged: new Set() }
  for (let crash = 0; crash < crashesPerSeed; crash++) {
    const isOnline = random.below(2) === 0
    const page = await (isOnline ? online(ada) : offline(ada))
    // A friend who is online may get a write that her own disk has not got yet.
    if (isOnline) {
      world.cluster.network.introduce([ada.host, ben.host])
      await online(ben)
    }
    if (random.below(3) === 0) await mustBeTrue(all, page, ledger)
    // A second tab records the same events.
    const second = new GroupHistory()
    const { environment } = ada.app.host
    second.started(page.peer, { signing: page.signing, environment, warn: () => undefined })
    const tabs = [page.items, second.keep(page.plain)]
    if (random.below(2) === 0) page.items.live().subscribe(() => undefined)
    const { time } = world.cluster
    const lastEvent = time.happened + random.below(random.below(2) === 0 ? 12 : 120)
    const work = async (): Promise<void> => {
      while (time.happened < lastEvent) {
        await act(random, page, tabs[random.below(2)] as Items, ledger)
        await new Promise<void>(resolve => environment.schedule(1, resolve))
      }
    }
    const failures: unknown[] = []
    work().catch((error: unknown) => failures.push(error))
    await until(() => time.happened >= lastEvent)
    // A call that the crash cuts off may fail, and no earlier one.
    expect(failures).toEqual([])
    ada.crash()
    await world.closeAll(1000)
  }
  await leave(ben)
  await mustBeTrue(all, await online(ada), ledger)
  await leave(ada)
  await mustBeTrue(all, await online(ben), ledger)
  expect(warnings).toEqual([])
})

test('a batch has its lines if it happens, after whichever event its page is killed', async () => {
  const all = await family()
  const { world, ada, offline, until } = all
  const { time } = world.cluster
  const ledger: Ledger = { tried: new Set(), acknowledged: new Set() }
  // A crash keeps a commit that is under way by chance, so each moment is tried several times.
  for (let attempt = 0; !ledger.acknowledged.size; attempt++) {
    const events = Math.floor(attempt / 6)
    const page = await offline(ada)
    await mustBeTrue(all, page, ledger)
    const title = `<${attempt}>`
    ledger.tried.add(title)
    const lastEvent = time.happened + events
    const writing = page.peer.batch(batch => {
      for (const id of ['a', 'b'])
        batch.put(page.items, id, { ...milk, title: id === 'a' ? title : `b${title}` })
    })
    writing.then(() => ledger.acknowledged.add(title)).catch(() => undefined)
    await until(() => time.happened >= lastEvent || ledger.acknowledged.size > 0)
    ada.crash()
  }
  await mustBeTrue(all, await offline(ada), ledger)
  expect(ledger.tried.size).toBeGreaterThan(18)
})

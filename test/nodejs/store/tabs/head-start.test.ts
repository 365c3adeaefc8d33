/** When a page that is opened again loads its engine, under virtual time. */
import { expect, onTestFinished, test } from 'vitest'
import { memoryStorage, text, type Peer } from '../../../../src/entry/nodejs.ts'
import type { TabPlatform } from '../../../../src/store/peer/tabs/tab.ts'
import { until as shows } from '../../../../src/store/support/live.ts'
import { settled, virtualClock } from '../../../setup/virtual-clock.ts'
import { origin } from '../origin.ts'

const listOf = (peer: Peer, name: string) => peer.collection(name, { of: text() })

/** A page whose engine never arrives, on a device that has two lists. */
async function reopened(parts: Partial<TabPlatform> = {}) {
  const storage = memoryStorage()
  const open = origin(storage)
  const before = await open()
  for (const name of ['teams', 'tasks']) await listOf(before, name).put('a', name)
  await before.stop()
  await storage.open()
  const clock = virtualClock(Date.now())
  const engine = { isAsked: false }
  const load = (): Promise<never> => new Promise(() => (engine.isAsked = true))
  const page = await open({}, undefined, { clock, load, hasScriptsAtHand: true, ...parts })
  const ended = new AbortController()
  onTestFinished(() => ended.abort())
  const draw = async (name: string, limit = 1): Promise<void> => {
    const list = listOf(page, name).live({ limit })
    ended.signal.addEventListener(
      'abort',
      list.subscribe(() => undefined)
    )
    await shows(list, ({ entries }) => entries.length > 0, ended.signal)
  }
  const close = (): Promise<unknown> => Promise.all([page.stop(), clock.advance(10_000)])
  return { page, clock, engine, draw, [Symbol.asyncDispose]: async () => void (await close()) }
}

test('the engine waits for a list that an app reads only after it has drawn another', async () => {
  await using visit = await reopened()
  for (const name of ['teams', 'tasks']) {
    await visit.clock.advance(90)
    await visit.draw(name)
  }
  await visit.clock.advance(90)
  expect(visit.engine.isAsked).toBe(false)
  await visit.clock.advance(20)
  expect(visit.engine.isAsked).toBe(true)
})

test('an app that never pauses in its reads gets its engine after two seconds', async () => {
  await using visit = await reopened()
  for (let ms = 0; ms < 2000; ms += 50) {
    expect(visit.engine.isAsked).toBe(false)
    listOf(visit.page, `list ${ms}`)
      .live()
      .subscribe(() => undefined)
    await visit.clock.advance(50)
  }
  expect(visit.engine.isAsked).toBe(true)
})

test.each<[string, (visit: Awaited<ReturnType<typeof reopened>>) => Promise<unknown>]>([
  ['a write', ({ page }) => listOf(page, 'tasks').put('b', 'new')],
  ['a sign-out', ({ page }) => page.forget()],
  ['a get', ({ page }) => page.get('note')]
])('%s gets the engine at once', async (_, call) => {
  await using visit = await reopened()
  await visit.draw('tasks')
  call(visit).catch(() => undefined)
  await settled()
  expect(visit.engine.isAsked).toBe(true)
})

test('an engine that has to be downloaded is asked for at once', async () => {
  await using visit = await reopened({ hasScriptsAtHand: false })
  expect(visit.engine.isAsked).toBe(true)
})

test('a get gives the engine its 250 ms from the end of the head start', async () => {
  await using visit = await reopened()
  for (let ms = 0; ms < 400; ms += 50) {
    listOf(visit.page, `list ${ms}`)
      .live()
      .subscribe(() => undefined)
    await visit.clock.advance(50)
  }
  let isAnswered = false
  const reading = visit.page.get(['tasks', 'a']).finally(() => (isAnswered = true))
  await visit.clock.advance(240)
  expect(isAnswered).toBe(false)
  await visit.clock.advance(20)
  expect(await reading).toMatchObject({ from: 'kept' })
})

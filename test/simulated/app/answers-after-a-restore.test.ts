/** A restore takes answers back. A tab that has seen one must not act on it afterwards. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineAction, refuse } from '../../../src/app/actions/definition.ts'
import { PageActions } from '../../../src/app/actions/page.ts'
import type { Actions } from '../../../src/app/actions/types.ts'
import { senderOf } from '../../../src/app/keys/action-keys.ts'
import type { Live, Peer } from '../../../src/entry/public.ts'
import { cell, live } from '../../../src/store/support/live.ts'
import { ada as server } from '../../setup/dynamo/cast.ts'
import { backUp } from '../store/restored-server.ts'
import { Stage } from './rules/stage.ts'

/** The peer as a tab has it: while that is frozen, its live queries stand still. */
function inTab(peer: Peer, isFrozen: Live<boolean>): Peer {
  const held = (source: Live<unknown>): Live<unknown> =>
    live(source.snapshot(), (set, signal) => {
      let stop: (() => void) | undefined
      const stopAll = isFrozen.subscribe(is => {
        stop?.()
        stop = is ? undefined : source.subscribe(set)
      })
      signal.addEventListener('abort', () => [stopAll, stop].forEach(each => each?.()))
    })
  const wrapped = <Target extends object>(target: Target): Target =>
    new Proxy(target, {
      get(_target, name) {
        const member: unknown = Reflect.get(target, name)
        if (typeof member !== 'function') return member
        return (...args: unknown[]): unknown => {
          const result: unknown = member.apply(target, args)
          if (name === 'collection' || name === 'in') return wrapped(result as object)
          return name === 'live' || name === 'liveEntry' ? held(result as Live<unknown>) : result
        }
      }
    })
  return wrapped(peer)
}

/** Ben has two tabs, and books a seat and a meal. The back end decides only on what is `open`. */
async function started() {
  const stage = new Stage({})
  const { cluster } = stage
  const office = { open: new Set<string>(), soldOut: new Set<string>(), booked: [] as string[] }
  await stage.addServers(1)
  const backEnd = stage.addBackEnd(process => {
    const book = defineAction({
      input: z.string(),
      async decide(what) {
        while (!office.open.has(what) && !process.isOver())
          await new Promise<void>(resolve => process.environment.schedule(100, resolve))
        return office.soldOut.has(what) ? refuse('Sold out.') : what
      },
      apply: what => void office.booked.push(what)
    })
    stage.serve(process, { book })
  })
  const isFrozen = cell(false)
  const tabs = {} as { first: Actions; second: Actions }
  const phone = stage.addDevice('ben', [], ({ name, peer, environment }, actions) => {
    tabs.first = actions
    tabs.second = new PageActions(environment, inTab(peer, isFrozen), senderOf('ben', name))
  })
  await cluster.run(5000)
  return {
    office,
    backUp() {
      const restore = backUp(cluster, server)
      return async (closesPhone = false) => {
        await restore(closesPhone ? [backEnd, phone] : [backEnd])
        await cluster.run(40_000)
      }
    },
    async send(wishes = ['seat', 'meal']) {
      for (const what of wishes) await cluster.ask(phone, () => tabs.first.send('book', what))
      await cluster.run(1000)
    },
    async open(what: string) {
      office.open.add(what)
      await cluster.run(1000)
    },
    async freeze(is: boolean) {
      await cluster.ask(phone, async () => isFrozen.set(is))
      await cluster.run(5000)
    },
    async startBackEnd() {
      await cluster.restart(backEnd)
      await cluster.run(20_000)
    },
    async startPhone() {
      await cluster.restart(phone)
      await cluster.run(20_000)
    },
    waiting: () =>
      tabs.first
        .live()
        .snapshot()
        .waiting.map(({ input }) => input),
    /** What both tabs list. */
    refused() {
      const [first, second] = [tabs.first, tabs.second].map(tab => tab.live().snapshot())
      expect(second).toEqual(first)
      expect(first?.waiting).toEqual([])
      return first?.refused.map(({ input, code }) => `${String(input)} ${code}`)
    }
  }
}

test('a lost action stays listed when a tab thaws that has seen it accepted', async () => {
  const day = await started()
  const restore = day.backUp()
  await day.send()
  await day.open('seat')
  await day.freeze(true)
  await day.open('meal')
  await restore()
  await day.startBackEnd()
  await day.freeze(false)
  expect(day.refused()).toEqual(['seat abandoned', 'meal abandoned'])
})

test('an action that the backup has as open is listed if it is refused the second time', async () => {
  const day = await started()
  await day.send()
  const restore = day.backUp()
  await day.open('seat')
  await restore()
  day.office.soldOut.add('seat')
  await day.open('meal')
  await day.startBackEnd()
  expect(day.refused()).toEqual(['seat rule'])
})

test('one that is accepted the second time is listed no more', async () => {
  const day = await started()
  await day.send()
  const restore = day.backUp()
  day.office.soldOut.add('seat')
  await day.open('seat')
  await day.open('meal')
  await restore()
  day.office.soldOut.clear()
  await day.startBackEnd()
  expect(day.office.booked).toContain('seat')
  expect(day.refused()).toEqual(['meal abandoned'])
})

test('a refusal is listed that comes after the device has removed the action as accepted', async () => {
  const day = await started()
  await day.send()
  const restore = day.backUp()
  await day.open('seat')
  await day.open('meal')
  await restore(true)
  day.office.soldOut.add('seat')
  await day.startBackEnd()
  await day.startPhone()
  expect(day.refused()).toEqual(['seat rule'])
})

test('a lost action is put back while a page waits for the answer to a later one', async () => {
  const day = await started()
  const restore = day.backUp()
  // An accepted action of this size leaves the inbox at once.
  const hall = 'hall'.repeat(300)
  await day.send([hall, 'meal'])
  await day.open(hall)
  await restore()
  expect(day.waiting()).toEqual([hall, 'meal'])
})

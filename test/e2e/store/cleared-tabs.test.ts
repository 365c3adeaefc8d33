/** Tabs of a site whose data is deleted while they are open. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { eventually, Site } from '../../setup/shared-tabs/site.ts'

let site: Site
beforeEach(() => (site = new Site()).start())
afterEach(() => site.stop())

test('tabs from before and after the clearing agree on one leader, and find the next when it closes', async () => {
  const [first] = [await site.open(), await site.open()]
  const reopened = await first.evaluateHandle(() => ({
    done: new Promise(resolve => app.peer.addEventListener('storage:reopened', resolve))
  }))
  await (
    await site.browser.newCDPSession(first)
  ).send('Storage.clearDataForOrigin', { origin: site.url, storageTypes: 'all' })
  await first.evaluate(() => app.add().catch(() => undefined))
  await reopened.evaluate(({ done }) => done)
  const leader = await site.open()
  await site.open()
  // The first tab after the clearing gets a lock of its own. Until its peer has started and fenced
  // the old leader, that one still leads.
  await eventually(async () =>
    (await site.leader()) === leader ? undefined : 'the first tab after the clearing does not lead'
  )
  site.errors.length = 0

  await site.inAll(() => app.write(100))
  // That is several ticks of the election, in each of which a tab that holds a lock could take
  // over.
  await eventually(async () => {
    expect(await leader.evaluate(() => app.peer.status().tab)).toBe('leader')
    return site.counts.acknowledged >= 80 ? undefined : 'the tabs do not write'
  })
  await site.killLeader('closed')
  await site.verify()
  await site.leader()
  expect(site.errors).toEqual([])
})

test('a start waits while the leader reopens its storage', async () => {
  const leader = await site.open()
  const lost = await leader.evaluateHandle(() => {
    const open = indexedDB.open.bind(indexedDB)
    indexedDB.open = () => {
      throw new DOMException('The disk is busy.', 'UnknownError')
    }
    return {
      mend: () => void (indexedDB.open = open),
      done: new Promise(resolve => app.peer.addEventListener('storage:lost', resolve))
    }
  })
  await leader.evaluate(async () => {
    for (const { name = '' } of await indexedDB.databases()) indexedDB.deleteDatabase(name)
    await app.add().catch(() => undefined)
  })
  await lost.evaluate(({ done }) => done)
  const asked = await leader.evaluateHandle(() => ({
    done: new Promise<void>(resolve => {
      new BroadcastChannel('dynamesh:list').onmessage = ({
        data
      }: MessageEvent<{ type: string; session: string }>) => {
        if (data.type === 'connect')
          new BroadcastChannel(data.session).onmessage = ({
            data: sent
          }: MessageEvent<{ type: string }>) => sent.type === 'ping' && resolve()
      }
    })
  }))
  const starting = site.open()
  await Promise.race([asked.evaluate(({ done }) => done), starting])
  await lost.evaluate(({ mend }) => mend())
  await (await starting).evaluate(() => app.add('after'))
  expect(site.acknowledged).toContain('after')
})

/** A document that is open in two tabs. */
import { expect, test } from 'vitest'
import { Doc } from 'yjs'
import { DocSync } from '../../../src/integrations/yjs/doc-sync.ts'
import { realEnvironment } from '../../../src/integrations/yjs/environment.ts'
import type { SimulatedTab } from '../../stories/browser/simulated-tab.ts'
import { twoTabs } from '../store/two-tabs.ts'
import { storedText } from './open-doc.ts'

test.each([0, 3000])(
  'text is kept that is typed offline, %i ms behind an edit which a crashed tab has only shown',
  async afterMs => {
    const { cluster, server, host, tabs, openTab } = await twoTabs()
    const open = async (tab: SimulatedTab, clientID: number) => {
      const doc = Object.assign(new Doc(), { clientID })
      const schedule = (delayMs: number, act: () => void): (() => void) =>
        host.startTimer(delayMs, () => tab.input(act))
      void new DocSync(await tab.created, 'note', doc, {}, { ...realEnvironment, schedule })
      const text = doc.getText()
      return { text, type: (letters: string) => text.insert(text.length, letters) }
    }
    const [leader, follower] = [await open(tabs.leader.tab, 1), await open(tabs.follower.tab, 2)]
    await cluster.run(3000)
    cluster.network.isolate(host.peer)
    await cluster.run(10_000)
    follower.type('Soup: ')
    await cluster.run(3000)

    host.storage.slowness = 100
    leader.type('leeks')
    await cluster.runUntil(() => follower.text.toJSON() === 'Soup: leeks')
    tabs.leader.tab.close('crash')
    host.storage.crash('lost')
    host.storage.slowness = 1
    await cluster.run(afterMs)
    follower.type(' and salt')
    await cluster.run(10_000)
    tabs.follower.tab.close('close')

    cluster.network.reconnect(host.peer)
    await openTab('later')
    await cluster.run(30_000)
    expect(await storedText(cluster, server)).toBe('Soup: leeks and salt')
  }
)

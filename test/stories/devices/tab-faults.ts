/**
 * Fault injection for one tab of a device: it is closed, is frozen, or hangs, while the other tabs
 * go on. Hitting the *leader*, which runs the peer for all tabs, tests the failover.
 */
import { tombstoneGraceMsMin } from '../../../src/dynamo/core/limits.ts'
import {
  drawDuration,
  type FaultAction,
  type FaultScene
} from '../../../src/simulation/faults/fault-kinds.ts'
import type { TabFaultKind } from '../fault-kinds.ts'
import type { AppTab } from './app-tab.ts'
import type { DeviceTabs } from './device-tabs.ts'
import type { Device } from './device.ts'
import { oneOf } from './habits.ts'

/** Draws the fault, and returns its description with the function that injects it. */
type TabAction = (fault: FaultScene, tabs: DeviceTabs) => readonly [string, (tab: AppTab) => void]

export function tabActions(
  devices: readonly Device[]
): Readonly<Record<TabFaultKind, FaultAction>> {
  return {
    'tab-closed': onTab(devices, close),
    'tab-frozen': onTab(devices, freeze),
    'tab-hangs': onTab(devices, hang)
  }
}

/**
 * Makes a fault that hits one tab of a random device. Two coins are tossed. The first decides
 * whether it hits the leader or some other tab. The second decides whether it hits now, or during
 * the device's next edit, where the other tab is the one that edits.
 */
function onTab(devices: readonly Device[], action: TabAction): FaultAction {
  return fault => {
    const { cluster, random, isOver } = fault
    const device = oneOf(random, devices)
    const { sharing, host } = device
    if (sharing === undefined) return undefined
    const [what, inject] = action(fault, sharing)
    const hitsLeader = random.below(2) === 0
    const hit = (other: AppTab): void => {
      const leader = device.tabs.find(({ inBrowser }) => inBrowser?.isLeading === true)
      const tab = hitsLeader ? (leader ?? other) : other
      if (!isOver() && !host.isPaused && tab.inBrowser !== undefined) inject(tab)
    }
    const description = `${device.name} ${hitsLeader ? 'in its leader' : 'in a tab'}, ${what}`
    if (random.below(2) === 0) {
      hit(oneOf(random, device.tabs))
      return description
    }
    const afterMs = random.below(2 ** random.below(9))
    device.onNextEdit = tab => cluster.time.after(afterMs, () => hit(tab))
    return `${description}, ${afterMs} ms into its next edit`
  }
}

const close: TabAction = (fault, tabs) => {
  const { cluster, random } = fault
  const how = oneOf(random, ['close', 'close', 'stop', 'crash'] as const)
  const forMs = random.below(2) === 0 ? random.below(500) : drawDuration(fault)
  const inject = (tab: AppTab): void => {
    const { inBrowser } = tab
    const end = (): void => {
      if (tab.inBrowser !== inBrowser) return
      tabs.close(tab, how)
      tabs.openLater(tab, forMs)
    }
    if (how !== 'close') return end()
    // A browser fires `beforeunload` a moment before `pagehide`.
    tabs.beginLeaving(tab)
    cluster.time.after(random.below(30), end)
  }
  return [`by a ${how}, for ${forMs} ms`, inject]
}

/** Freezes a tab. Some sleep for so long that they must not repeat their writes. */
const freeze: TabAction = (fault, tabs) => {
  const { cluster, random } = fault
  const forMs = drawDuration(fault) + (random.below(8) === 0 ? tombstoneGraceMsMin : 0)
  const inject = (tab: AppTab): void => {
    // A browser freezes only hidden pages.
    tabs.beginLeaving(tab)
    cluster.time.after(random.below(30), () =>
      fault.isOver() ? undefined : cluster.time.after(forMs, tabs.suspend(tab, 'frozen'))
    )
  }
  return [`for ${forMs} ms`, inject]
}

/**
 * Makes a tab hang. Half of these faults last until the lock of a leader is stolen, or nearly so.
 */
const hang: TabAction = (fault, tabs) => {
  const forMs = drawDuration(fault) + fault.random.below(2) * 5000
  const halt = oneOf(fault.random, ['hangs', 'hangs', 'in a debugger'] as const)
  return [`for ${forMs} ms`, tab => fault.cluster.time.after(forMs, tabs.suspend(tab, halt))]
}

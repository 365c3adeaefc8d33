/** Plays each kind of step, and the end of a story, in which the ledger is checked. */
import { setTimeout } from 'node:timers/promises'
import type { Tab } from './device.ts'
import { checkConflict } from './play-conflict.ts'
import { checkHistory } from './play-history.ts'
import { checkUnsentEdits, rolePlayers } from './play-roles.ts'
import {
  personOf,
  type DeviceName,
  type InTab,
  type Step,
  type Steps,
  type Story
} from './story.ts'
import type { World } from './world.ts'

/** A line of a report, and what happens in it. */
export interface Act {
  readonly title: string
  readonly play: () => Promise<void>
}

const dayMs = 86_400_000
/** A cached page of the last release may fail or wait, so its user gives up after this time. */
const cachedPageMs = 1500
/**
 * These photos are all that a full device can evict. They must make room for the rest of a story, and
 * for the 5 MB that a new tab writes against a torn log (`src/adapters/indexeddb/chromium-log.ts`).
 */
const largePhotoCount = 4

const players: { [Kind in keyof Steps]: (world: World, step: Step<Kind>) => Promise<void> } = {
  ...rolePlayers,

  async found(world, step) {
    const relay = await world.addRelay()
    if (step.hasOptionRelays) world.optionRelays = [relay]
    const [tab, name] = [await world.openTab(step), personOf(step.device)]
    await tab.call('found', { name, relay })
    await world.takeLinkFrom(tab)
    world.ledger.joined(step.device, 'owner')
    await tab.call('edit', { kind: 'photo', id: 'first entry' })
    await world.syncAndClose(tab)
  },

  async join(world, step) {
    const tab = await world.openTab(step, step.isQuickLook ? 'slow' : 'fast')
    const name = personOf(step.device)
    await tab.call('join', { name, link: world.link.url })
    world.ledger.joined(step.device)
    const isQuickLook = step.isQuickLook && !world.ledger.hasSetAside(step.device)
    await (isQuickLook ? tab.call('untilUpToDate') : world.sync(tab))
    await world.closeTabs([tab])
  },

  async visit(world, step) {
    const tab = await world.openTab(step)
    await world.startTyping(tab)
    await world.catchUp(tab)
    await tab.call('stopTyping')
    for (const edit of step.edits) await tab.call('edit', edit)
    if (world.ledger.people.mayWrite(step.device)) await tab.call('notify')
    await world.sync(tab)
    await world.writeNote(tab)
    await world.sync(tab)
    if (!step.staysOpen) await world.closeTabs([tab])
  },

  async offlineVisit(world, step) {
    const { link } = await world.device(step.device)
    link.cut(true)
    const tab = await world.openTab(step)
    for (const edit of step.edits) await tab.call('edit', edit)
    await world.writeNote(tab)
    await world.closeTabs([tab])
    link.cut(false)
  },

  async brokenOffVisit(world, step) {
    const tab = await world.openTab(step)
    await world.startTyping(tab)
    await setTimeout(step.afterMs)
    await world.closeTabs([tab])
  },

  async cachedPage(world, { device, staysOpen }) {
    const tab = await world.openTab({ device, app: 'released' })
    await world.startTyping(tab)
    await Promise.race([world.catchUp(tab).catch(() => undefined), setTimeout(cachedPageMs)])
    await stopTyping(world, tab)
    if (!staysOpen) await world.closeTabs([tab])
  },

  async closeTabs(world, { device }) {
    await world.closeTabs((await world.device(device)).tabs)
  },

  async subscribe(world, step) {
    const tab = await world.openTab(step)
    await world.catchUp(tab)
    await tab.call('subscribe')
    await tab.call('untilSubscribed')
    world.ledger.subscribed(step.device)
    await world.syncAndClose(tab)
  },

  async changeLink(world, step) {
    const bystanders = world.tabs
    const tab = await world.openTab(step)
    await world.sync(tab)
    await world.untilListed(tab)
    const relay = step.call === 'moveToRelays' ? await world.addRelay() : ''
    for (const each of bystanders) await world.startTyping(each)
    const invited = await tab.call('changeLink', { change: step, relay, code: world.lockoutCode })
    if (step.call === 'invite' && invited !== undefined)
      world.ledger.people.invited(step.person, {
        ...invited,
        role: step.role,
        inviter: personOf(step.device)
      })
    await world.takeLinkFrom(tab)
    if (step.isHasty) await world.closeTabs([tab])
    // An open page syncs with a removed person until it learns of the removal. So the ledger hears
    // of a lost right only after all that was typed until then, and of a gained one before.
    if (step.call === 'setRole' && step.role !== 'viewer')
      world.ledger.roleChanged(step.person, step.role)
    const leaving = leavingBy(world, step)
    for (const each of bystanders.filter(other => !mayBeStuck(other)))
      await (leaving.includes(each.device.name) ? each.call('untilRemoved') : world.catchUp(each))
    await Promise.all(bystanders.map(each => stopTyping(world, each)))
    await world.closeTabs(bystanders.filter(each => mayBeStuck(each)))
    noteLostRights(world, step)
    if (!step.isHasty) await world.syncAndClose(tab)
  },

  async leave(world, step) {
    const tab = await world.openTab(step)
    await world.sync(tab)
    await tab.call('leave')
    world.ledger.left(step.device)
    await world.closeTabs([tab])
  },

  async saveDeviceLink(world, step) {
    const tab = await world.openTab(step)
    await tab.call('deviceLink')
    await world.closeTabs([tab])
  },

  async linkDevice(world, step) {
    const tab = await world.openTab(step)
    await world.sync(tab)
    const link = await tab.call('deviceLink')
    await world.closeTabs([tab])
    const newTab = await world.openTab(step.newDevice)
    await newTab.call('linkDevice', link)
    world.ledger.joined(step.newDevice.device, world.ledger.people.roleOn(step.device))
    world.lostEndpoints.delete(step.newDevice.device)
    await world.syncAndClose(newTab)
  },

  async sweep(world, step) {
    const tab = await world.openTab(step)
    await syncAndSweep(world, tab)
    await world.closeTabs([tab])
  },

  async addAndDeletePhoto(world, step) {
    const [tab, id] = [await world.openTab(step), `mistake ${world.skippedMs}`]
    await world.catchUp(tab)
    await tab.call('edit', { kind: 'photo', id })
    await syncAndSweep(world, tab)
    const photo = await tab.call('photoOf', id)
    if (!photo) throw new Error(`${step.device} lacks its own photo`)
    await tab.call('edit', { kind: 'delete', id })
    await syncAndSweep(world, tab)
    world.deletedPhotos.push(photo)
    await world.closeTabs([tab])
  },

  async lookAtPhotos(world, step) {
    const tab = await world.openTab(step)
    await syncAndSweep(world, tab)
    for (const problem of await tab.call('photoProblems', world.ledger.photosAtRelay()))
      world.problems.add(`${step.device}: ${problem}`)
    for (const photo of world.deletedPhotos.splice(0))
      if (await tab.call('canGet', photo))
        world.problems.add('the relay still has the photo of an entry that was deleted a month ago')
    await world.closeTabs([tab])
  },

  async fillDevice(world, step) {
    const tab = await world.openTab(step)
    await world.catchUp(tab)
    for (let count = 1; count <= largePhotoCount; count++)
      await tab.call('edit', { kind: 'photo', id: `large ${count}` })
    await world.syncAndClose(tab)
    await tab.device.fill()
    world.ledger.filled(step.device)
    const nextTab = await world.openTab(step)
    for (const edit of step.edits) await nextTab.call('edit', edit)
    await world.syncAndClose(nextTab)
  },

  async meetAtEmptiedMailbox(world, { newcomers }) {
    const relay = world.relays.at(-1)
    await relay?.emptyMailboxes()
    await relay?.switchOn(world.skippedMs)
    world.ledger.mailboxEmptied()
    for (const newcomer of newcomers) {
      const [tab, name] = [await world.openTab(newcomer), personOf(newcomer.device)]
      await tab.call('join', { name, link: world.link.url })
      await tab.call('open')
      world.ledger.joined(newcomer.device)
    }
    for (const tab of world.tabs) await tab.call('untilMet')
    for (const tab of world.tabs) await syncAndSweep(world, tab)
    await world.closeTabs(world.tabs)
  },

  async addRelayToOption(world) {
    world.optionRelays = [...world.optionRelays, await world.addRelay()]
  },

  async failDownloads(world) {
    for (const relay of world.relays) relay.failsDownloads = true
  },

  async emptyRelay(world) {
    const relay = world.relays.at(-1)
    await relay?.empty()
    await relay?.switchOn(world.skippedMs)
    world.ledger.relayEmptied()
  },

  async switchOffOldRelays(world, { checker }) {
    const oldRelays = world.relays.slice(0, -1).filter(({ isOn }) => isOn)
    let isChecked = checker !== undefined
    if (checker !== undefined) {
      const tab = await world.openTab(checker)
      await world.sync(tab)
      for (const relay of oldRelays) {
        // If the answer is "safe" while downloads fail, the relay goes before they work again.
        const answer = await tab.call('checkSwitchOff', relay.url)
        isChecked &&= answer !== 'unknown'
        if (answer !== 'unsafe') continue
        relay.failsDownloads = false
        await tab.call('untilCarriedFrom', relay.url)
      }
      await world.closeTabs([tab])
    }
    for (const relay of oldRelays) await relay.switchOff()
    world.optionRelays = world.optionRelays.slice(-1)
    world.ledger.oldRelaySwitchedOff(isChecked)
  },

  async monthsPass(world, { days }) {
    const running = world.relays.filter(({ isOn }) => isOn)
    for (const relay of running) await relay.switchOff()
    world.skip(days * dayMs)
    world.ledger.people.timePassed(Date.now())
    for (const relay of running) await relay.switchOn(world.skippedMs)
  }
}

export function playStep<Kind extends keyof Steps>(world: World, step: Step<Kind>): Promise<void> {
  return players[step.kind](world, step)
}

/** The devices that get no new link by this change. */
function leavingBy({ ledger }: World, step: Step<'changeLink'>): readonly DeviceName[] {
  if (step.call === 'remove') return ledger.people.devicesOf(step.person)
  return 'lost' in step ? step.lost : []
}

function noteLostRights(world: World, step: Step<'changeLink'>): void {
  const { ledger } = world
  if (step.call === 'remove') ledger.removed(step.person)
  if (step.call === 'setRole' && step.role === 'viewer') ledger.roleChanged(step.person, 'viewer')
  if (step.call === 'handOver') {
    ledger.roleChanged(personOf(step.device), 'member')
    ledger.roleChanged(step.person, 'owner')
  }
  for (const name of 'lost' in step ? step.lost : []) {
    ledger.lockedOut(name)
    const endpoint = world.devices.get(name)?.lastEndpoint
    if (endpoint !== undefined) world.lostEndpoints.set(name, endpoint)
    endpoint?.pushes.splice(0)
  }
}

/** What follows the steps of every story, by its title in a report. */
export function endingOf(world: World, { lastVisits, mayUseRoles }: Story): readonly Act[] {
  const visitAll = async (): Promise<void> => {
    await world.closeTabs(world.tabs)
    for (const relay of world.relays) relay.failsDownloads = false
    for (const visit of lastVisits) await world.sync(await world.openTab(visit))
    await untilLedgerHolds(world, world.tabs)
  }
  return [
    { title: 'all devices show what the ledger says', play: visitAll },
    ...(mayUseRoles
      ? [
          {
            title: 'each edit has arrived, or is listed as unsent',
            play: () => checkUnsentEdits(world)
          }
        ]
      : []),
    { title: 'two concurrent notes stay until one is chosen', play: () => checkConflict(world) },
    { title: 'a modified page forges no line or name', play: () => checkHistory(world) },
    { title: 'a notice reaches those who have subscribed', play: () => checkNotice(world) },
    { title: 'a newcomer who meets nobody gets everything', play: () => checkNewcomer(world) },
    { title: 'devices can be linked without old relays', play: () => checkLinks(world, lastVisits) }
  ]
}

async function checkNewcomer(world: World): Promise<void> {
  for (const tab of world.tabs) await world.sync(tab)
  await world.closeTabs(world.tabs)
  const tab = await world.openTab({ device: "Gran's phone", app: 'plain' })
  await tab.call('join', { name: 'Gran', link: world.link.url })
  world.ledger.joined(tab.device.name)
  await untilLedgerHolds(world, [tab])
  await world.closeTabs([tab])
}

/** All have visited by now, so the manual allows to switch the old relays off. */
async function checkLinks(world: World, lastVisits: readonly InTab[]): Promise<void> {
  if (world.relays.length === 1) return
  await playStep(world, { kind: 'switchOffOldRelays' })
  for (const visit of lastVisits)
    if (world.ledger.people.mayRead(visit.device))
      await playStep(world, { kind: 'saveDeviceLink', ...visit })
}

async function untilLedgerHolds(world: World, tabs: readonly Tab[]): Promise<void> {
  const { ledger } = world
  await world.until(async () => {
    const problems: string[] = []
    for (const tab of tabs) ledger.shown(tab.device.name, await tab.call('view'))
    for (const tab of tabs)
      problems.push(...ledger.problemsOf(tab.device.name, await tab.call('view')))
    return problems
  })
  for (const tab of tabs.filter(({ device }) => ledger.people.mayRead(device.name)))
    await world.until(async () =>
      (await tab.call('photoProblems', ledger.owedPhotos())).map(
        problem => `${tab.device.name}: ${problem}`
      )
    )
}

async function checkNotice(world: World): Promise<void> {
  const { ledger, tabs } = world
  const members = tabs.filter(({ device }) => ledger.people.mayWrite(device.name))
  const subscribers = members.filter(({ device }) => ledger.isSubscribed(device.name))
  const sender = members.find(tab => !subscribers.includes(tab)) ?? members[0]
  if (sender === undefined) throw new Error('no member is left')
  for (const tab of subscribers) await tab.call('untilSubscribed')
  for (const { device } of tabs)
    if (!world.lostEndpoints.has(device.name)) device.endpoint?.pushes.splice(0)
  const hasPush = ({ device }: Tab): boolean => (device.endpoint?.pushes.length ?? 0) > 0
  await sender.call('edit', { kind: 'add', id: 'last entry' })
  await sender.call('notify')
  await world.until(() =>
    subscribers
      .filter(tab => personOf(tab.device.name) !== personOf(sender.device.name) && !hasPush(tab))
      .map(({ device }) => `${device.name} gets no notice from ${sender.device.name}`)
  )
  for (const tab of tabs)
    if (!members.includes(tab) && hasPush(tab))
      world.problems.add(`${tab.device.name} gets a notice, and is no member`)
  for (const [name, { pushes }] of world.lostEndpoints)
    if (pushes.length > 0) world.problems.add(`${name} has got a notice since its lockout`)
}

async function syncAndSweep(world: World, tab: Tab): Promise<void> {
  await world.sync(tab)
  // A page sweeps in the background, and this public call waits for a sweep.
  await tab.call('checkSwitchOff', world.relays.at(-1)?.url ?? '')
}

/** Tabs of two releases do not share a peer, so a cached page may wait for the newer tab's storage. */
function mayBeStuck({ app, device }: Tab): boolean {
  return app === 'released' && device.hasRunNewerApp
}

async function stopTyping(world: World, tab: Tab): Promise<void> {
  const stopped = tab.call('stopTyping')
  await (mayBeStuck(tab)
    ? Promise.race([stopped.catch(() => undefined), setTimeout(cachedPageMs)])
    : stopped)
  await world.readJournal(tab)
}

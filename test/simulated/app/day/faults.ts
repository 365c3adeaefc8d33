/** What goes wrong during a day. Each fault ends by itself, or when the day is over. */
import { leftUndone, putAwayAtTheWord, takeOutAgain } from './absence.ts'
import type { Device, World } from './device.ts'
import { writable } from './model.ts'
import type { Page } from './page.ts'
import { signOut } from './sign-out.ts'
import { errands, runErrand } from './work.ts'

/** Returns false if it cannot happen now. */
export type Fault = (world: World, device: Device, later: Later) => boolean

/** Does something after a fault's usual time, unless the day is over by then. */
type Later = (act: () => void) => void

const dayMs = 86_400_000

const outage =
  (link: 'offline' | 'silent'): Fault =>
  (_world, device, later) => {
    if (device.link !== 'up') return false
    device.setLink(link)
    later(() => device.setLink('up'))
    return true
  }

const signingOut =
  (answer: 'cancel' | 'go on'): Fault =>
  (world, device, later) => {
    const { scene } = world
    const screen = scene.pick(device.runningPages)?.screen
    if (screen === undefined || device.signingOut !== undefined) return false
    // Otherwise few sign-outs would have anything to warn of.
    if (scene.oneIn(2)) outage('offline')(world, device, later)
    device.signingOut = screen.page
    screen.page.after(scene.pick([0, 100, 1500]), () => scene.watch(signOut(screen, answer)))
    return true
  }

/** A backup is made now, and put back later. */
const restore =
  (...what: readonly ('servers' | 'files')[]): Fault =>
  ({ scene, servers, site }, _device, later) => {
    if (scene.hasStream || servers.isChanging || servers.isToBeRestored) return false
    scene.note('', `the ${what.join(' and ')} are backed up`)
    servers.isToBeRestored = true
    const backedUpAtMs = scene.nowMs
    const restoreServers = what.includes('servers') ? servers.backUp() : undefined
    const restoreFiles = what.includes('files') ? site.backUp() : undefined
    const putBack = (): void => {
      if (servers.isChanging) return later(putBack)
      scene.note('', `the ${what.join(' and ')} are restored`)
      servers.isToBeRestored = false
      const restoring = restoreServers?.(200 + scene.random.below(3000))
      if (restoring !== undefined) scene.watch(restoring.then(() => site.renewAgain(backedUpAtMs)))
      if (restoring !== undefined) site.unlistPeers(backedUpAtMs)
      restoreFiles?.()
      if (restoring === undefined) site.restoredAloneAtMs = scene.nowMs
    }
    later(putBack)
    return true
  }

/** The user turns to another tab, which may have to take the lead, and types there. */
function turnFrom(page: Page | undefined): void {
  page?.device.runningPages.find(other => other !== page)?.screen?.typeSoon()
}

export const faults = {
  reload({ scene }, device) {
    const page = scene.pick(device.tabs)
    // Half of them hit the middle of a call.
    scene.after(scene.pick([0, scene.random.below(30)]), () => {
      page?.reloadLater(scene.pick([0, 0, 3000]), scene.pick(['close', 'crash']))
      if (scene.oneIn(2)) turnFrom(page)
    })
    return page !== undefined
  },

  /** Half of them stay frozen until the other tab has come to rest, at the end of the day. */
  'tab frozen'({ scene }, device, later) {
    const page = scene.pick(device.pages) as Page | undefined
    if (page?.screen === undefined || device.pages.some(({ isFrozen }) => isFrozen)) return false
    if (device.tabs.length === 1) device.load(1)
    const { screen } = page
    if (scene.oneIn(2)) page.input(() => scene.watch(runErrand(screen, ['video'])))
    page.after(scene.pick([0, scene.random.below(30), 300]), () => {
      if (device.signingOut === page || device.runningPages.length < 2) return
      page.freeze()
      if (scene.oneIn(2)) turnFrom(page)
      if (scene.oneIn(2)) later(() => page.resume())
    })
    return true
  },

  /** The user does an errand, often offline. She comes back soon, or when the day is over. */
  'put away at "on the server"'(world, device, later) {
    const { scene } = world
    const screen = scene.pick(device.runningPages)?.screen
    if (screen === undefined) return false
    if (scene.oneIn(2)) outage('offline')(world, device, act => scene.after(1500, act))
    const comeBack = (): void =>
      later(() => (leftUndone(device) === undefined ? takeOutAgain(device) : comeBack()))
    const errand = scene.pick(errands.filter(steps => steps.includes('submit')))
    const workAndWait = async (): Promise<void> => {
      await runErrand(screen, errand)
      const whose = scene.pick(['peer', 'session'] as const)
      putAwayAtTheWord(screen, whose, () => scene.oneIn(4) || comeBack())
    }
    screen.page.input(() => scene.watch(workAndWait()))
    return true
  },

  'app closed'({ scene }, device) {
    const closedMs = scene.random.below(8000)
    for (const page of device.pages) page.reloadLater(closedMs, scene.pick(['close', 'crash']))
    return true
  },

  offline: outage('offline'),
  'silent link': outage('silent'),

  /** The ticket that the device has lasts on, unless the app server ends it too. */
  'login ends'({ scene, site }, device) {
    const { user } = device
    if (user === undefined) return false
    scene.note(device.name, `the login of ${user} ends`)
    site.logins.delete(device.cookie)
    if (scene.oneIn(2)) site.renew(user)
    return true
  },

  'grant withheld'({ scene, site }, { owner }, later) {
    if (site.withheld.has(owner)) return false
    const withheld = writable.filter(() => scene.oneIn(2))
    scene.note(owner, `may not write ${withheld.join(', ')}`)
    site.withheld.set(owner, withheld)
    site.renew(owner)
    later(() => {
      scene.note(owner, 'may write everything')
      site.withheld.delete(owner)
      site.renew(owner)
    })
    return true
  },

  'sign-out, to be cancelled': signingOut('cancel'),
  'sign-out, to be completed': signingOut('go on'),

  'wrong clock'({ scene }, device, later) {
    const skewMs = scene.pick([-1, 1]) * scene.pick([90_000, 3 * 3_600_000, 40 * dayMs])
    device.setClock(skewMs)
    if (scene.oneIn(2)) later(() => device.setClock(0))
    return true
  },

  deploy({ scene, servers }) {
    if (servers.isChanging) return false
    const how = scene.pick(['stop', 'stop', 'kill'] as const)
    scene.note('', `a deploy, which ends the old back end by a ${how}`)
    scene.watch(servers.deploy(scene.pick([0, 500, 3000]), how))
    return true
  },

  /** One in three lasts until each user has deleted something, at the end of the day. */
  'servers full'({ scene, servers }, _device, later) {
    if (servers.isFull || (scene.hasStream && servers.isChanging)) return false
    const what = scene.pick(['storage', 'disk'] as const)
    scene.note('', `the ${what} of each server is full`)
    servers.fill(what)
    if (!scene.oneIn(3))
      later(() => {
        scene.note('', 'the servers have room')
        servers.fill('nothing')
      })
    return true
  },

  'servers restored': restore('servers'),
  'files restored': restore('files'),
  'servers and files restored': restore('servers', 'files')
} satisfies Record<string, Fault>

/** What goes wrong during a day. Each fault ends by itself, or when the day is over. */
import type { Device, World } from './device.ts'
import { writable } from './model.ts'
import { signOut } from './sign-out.ts'

/** Returns false if it cannot happen now. */
type Fault = (world: World, device: Device, later: Later) => boolean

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
  ({ scene }, device) => {
    const screen = scene.pick(device.tabs)?.screen
    if (screen === undefined || device.signingOut !== undefined) return false
    device.signingOut = screen.page
    screen.page.input(() => scene.watch(signOut(screen, answer)))
    return true
  }

export const faults = {
  reload({ scene }, device) {
    const page = scene.pick(device.tabs)
    // Half of them hit the middle of a call.
    scene.after(scene.pick([0, scene.random.below(30)]), () =>
      page?.reloadLater(scene.pick([0, 0, 3000]), scene.pick(['close', 'crash']))
    )
    return page !== undefined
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
    scene.note(device.name, `the clock is wrong by ${skewMs} ms`)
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

  'servers restored'({ scene, servers, site }, _device, later) {
    if (servers.isChanging) return false
    scene.note('', 'the servers are backed up')
    const restoreServers = servers.backUp()
    const restoreFiles = scene.oneIn(2) ? site.backUp() : undefined
    later(() => {
      if (servers.isChanging) return
      scene.note('', `the servers are restored${restoreFiles ? ', with the files' : ''}`)
      scene.count('restores: of the servers')
      scene.watch(restoreServers(200 + scene.random.below(3000)))
      restoreFiles?.()
    })
    return true
  },

  'files restored'({ scene, site }, _device, later) {
    scene.note('', 'the files are backed up')
    const restore = site.backUp()
    later(() => {
      scene.note('', 'the files are restored')
      scene.count('restores: of the files alone')
      restore()
    })
    return true
  }
} satisfies Record<string, Fault>

export type FaultName = keyof typeof faults

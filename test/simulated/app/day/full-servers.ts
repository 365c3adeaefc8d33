/** The servers are still full when the other faults have ended. Each user makes room. */
import { isStoreError } from '../../../../src/dynamo/core/errors.ts'
import { Device, type World } from './device.ts'
import { draftsOf } from './model.ts'
import type { Screen } from './screen.ts'

/** On each device, and on a new one, a user logs in, reads her draft and deletes it. */
export async function deleteDrafts(world: World, withinMs: number): Promise<void> {
  const { scene, site, servers, devices } = world
  devices.push(new Device(world, 'new-phone', 'ann', 1))
  const read = new Set<Device>()
  const busy = new Set<Screen>()
  const isDeleted = async ({ name }: Device): Promise<boolean> => {
    const peer = servers.backEnd?.peer
    return peer !== undefined && (await draftsOf(peer).get(name)).value === undefined
  }
  const readAndDelete = async (screen: Screen): Promise<void> => {
    const { device } = screen.page
    const drafts = draftsOf(screen.session.peer)
    try {
      if ((await drafts.get(device.name)).value === device.name) read.add(device)
      if (read.has(device)) await drafts.delete(device.name)
    } catch (error) {
      if (!isStoreError(error)) throw error
      screen.page.note(`cannot delete its draft: ${error.message}`)
      busy.delete(screen)
    }
  }
  // No device may get by with the ticket that it has.
  for (const { owner } of devices) site.renew(owner)
  let waiting = devices.filter(({ absence }) => absence === undefined)
  for (let waitedMs = 0; waiting.length > 0 && waitedMs < withinMs; waitedMs += 2000) {
    for (const device of waiting) {
      const screen = device.screenOf(device.user ?? device.owner)
      if (screen === undefined || busy.has(screen)) continue
      busy.add(screen)
      screen.page.input(() => scene.watch(readAndDelete(screen)))
    }
    await scene.pass(2000)
    const deleted = await scene.until(Promise.all(waiting.map(isDeleted)))
    waiting = waiting.filter((_, at) => deleted[at] !== true)
  }
  scene.count('checked: a day that ends with full servers')
  for (const device of waiting) {
    const what = read.has(device) ? 'delete' : 'read'
    scene.found('LOCKED-OUT', `the servers are full, and ${device.name} cannot ${what} an entry`)
  }
}

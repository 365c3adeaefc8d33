/** Ada, Ben and Cy, whose pages keep a history of their items. */
import { counter, flag, map, record, text, type ValueOf } from '../../../../src/entry/public.ts'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import type { KeepHistoryOptions, SignedLine } from '../../../../src/groups/api/history.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { GroupHistory } from '../../../../src/groups/history/group-history.ts'
import { groupSigning } from '../../../../src/groups/people/cards/signing.ts'
import { flat, idOf } from '../people/flat.ts'

export const item = record({
  title: text(),
  isDone: flag(),
  amount: counter(),
  photos: map(text())
})
export const milk: ValueOf<typeof item> = { title: 'Milk', isDone: false, amount: 9, photos: {} }

export async function family(options?: KeepHistoryOptions) {
  const all = await flat()
  const { world, ada, ben, cy } = all
  const history = new GroupHistory()
  const warnings: string[] = []
  const started = new WeakSet<Peer>()
  const pageOf = (device: PersonDevice, peer: Peer) => {
    const { host } = device.app
    const signing = groupSigning(host, device.group)
    const warn = (message: string): void => void warnings.push(message)
    if (!started.has(peer)) history.started(peer, { signing, environment: host.environment, warn })
    started.add(peer)
    const plain = peer.collection('items', { of: item })
    const items = history.keep(plain, options)
    return { peer, signing, plain, items, past: items.history }
  }
  const names = new Map([ada, ben, cy].map((each, at) => [idOf(each), ['Ada', 'Ben', 'Cy'][at]]))
  const told = (lines: readonly SignedLine[]): string[] =>
    lines.map(({ user, type, entry }) => `${names.get(user)} ${type} ${entry}`)
  return {
    ...all,
    keep: history.keep,
    warnings,
    told,
    run: <Result>(work: Promise<Result>) => world.settled(work),
    online: async (device: PersonDevice) => pageOf(device, await world.arrive(device)),
    offline: async (device: PersonDevice) => pageOf(device, await world.offline(device)),
    /** Sends the device's edits to the mailbox, and closes its page. */
    leave: (device: PersonDevice) => world.visit(device),
    until: (holds: () => boolean) => world.cluster.runUntil(holds),
    /** The relay is back, and these devices send it what they have done offline. */
    gather: async (...devices: readonly PersonDevice[]) => {
      await world.closeAll(1000)
      for (const device of devices) await world.visit(device)
    },
    pass: (ms: number) => world.cluster.run(ms)
  }
}

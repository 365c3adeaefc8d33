/** Two users who have renamed one item at once. */
import { flag, record, text, type Peer, type ValueOf } from '../../../src/entry/public.ts'
import { until } from '../../setup/until.ts'
import { reconnect, twoUsers } from '../app/devices.ts'

const item = record({ title: text(), done: flag() })
export type Item = ValueOf<typeof item>
export const itemsOf = (peer: Peer) => peer.collection('items', { of: item })

export const rename = (peer: Peer, title: string) =>
  itemsOf(peer).update('milk', old => old && { ...old, title })

/** Ada is still offline with her title. Ben's "Soy milk" is later, and the server has it. */
export async function renamedApart(hers = 'Oat milk'): ReturnType<typeof twoUsers> {
  const users = await twoUsers()
  const { ada, ben } = users
  await itemsOf(ada).put('milk', { title: 'Milk', done: false })
  await reconnect(ada)
  ada.cutNetwork(true)
  await rename(ada, hers)
  const renamedAtMs = Date.now()
  await until(() => Date.now() > renamedAtMs + 2)
  await rename(ben, 'Soy milk')
  await reconnect(ben)
  return users
}

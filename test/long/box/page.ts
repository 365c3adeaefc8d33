/** The page of a tablet in `npm run long -- box`. */
import { openSession } from '../../../src/entry/session.ts'
import { collectionsOf } from '../../../src/entry/teams.ts'
import { model, newOrder, team } from '../../setup/restaurant/model.ts'

async function openTablet() {
  const session = await openSession()
  if (session === undefined) throw new Error('Nobody is logged in.')
  const { orders } = collectionsOf(session.peer, model).team(team)
  const live = orders.live()
  live.subscribe(() => {})
  return {
    session,
    shown: (id: string) => live.snapshot().entries.find(entry => entry.id === id)?.value,
    order: async (id: string) => void (await orders.put(id, newOrder(id))),
    cook: async (id: string) =>
      void (await orders.update(id, old => old && { ...old, cooked: old.cooked + 1 })),
    photograph: (text: string) => session.files.add(orders.list, new Blob([text])),
    /** `'owners'` if a server has answered. */
    read: (id: string) =>
      orders.get(id).then(
        ({ from }) => from,
        (error: unknown) => (error as { code: string }).code
      )
  }
}

export type Tablet = Awaited<ReturnType<typeof openTablet>>

Object.assign(globalThis, { tablet: openTablet() })

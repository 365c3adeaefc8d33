/**
 * Derives two lists from the orders, and compares them with the orders at the end. A deploy may
 * change a constant that `rows` uses, which the text of `rows` does not show.
 */
import { isDeepStrictEqual } from 'node:util'
import { deriveDeclared } from '../../../../../src/app/derive/declared.ts'
import type { DerivedList } from '../../../../../src/app/derive/types.ts'
import { allTeamsOf } from '../../../../../src/app/members/stored.ts'
import type { CheckedModel } from '../../../../../src/app/model/checked-model.ts'
import { checkedRules } from '../../../../../src/app/model/rules.ts'
import { isStoreError } from '../../../../../src/dynamo/core/errors.ts'
import { text, type Peer } from '../../../../../src/entry/public.ts'
import { collectionsOf, defineModel } from '../../../../../src/entry/teams.ts'
import { namesUnder } from '../../../../../src/store/peer/operations/stored-names.ts'
import type { Process } from '../../rules/stage.ts'
import { firstOrders, models, team, type Order } from '../orders/model.ts'
import type { Scene } from '../scene.ts'
import type { Servers } from '../servers.ts'

const declared = defineModel({
  collections: {
    orders: models[2].collections.orders,
    mine: { of: text() },
    board: { of: text() }
  },
  roles: { admin: { orders: 'write', board: 'read', members: 'manage' } },
  private: { mine: 'read' }
})
const model = checkedRules(declared).model as CheckedModel
const users = ['ann', 'bob', 'joann']

type Members = Parameters<DerivedList['rows']>[1]['members']

/** It changes with each edit, and has none of the tokens for which the ledger looks. */
function labelOf(release: number, { marks, technician }: Order, members: Members): string {
  const role = members.find(({ user }) => user === technician)?.role
  return `release ${release}, ${Object.keys(marks).length} edits, for a ${role}`
}

export class DerivedLists {
  readonly #scene: Scene
  readonly #servers: Servers
  readonly #hasVersion: boolean
  #release = 1

  constructor(scene: Scene, servers: Servers) {
    this.#scene = scene
    this.#servers = servers
    this.#hasVersion = scene.oneIn(2)
    const { onBackEnd } = servers
    servers.onBackEnd = process => (this.#serve(process), onBackEnd(process))
  }

  /** What a mistaken script of the operator does. */
  async damageRow(peer: Peer): Promise<void> {
    const scene = this.#scene
    const list = scene.pick([...listsOf(peer).values()])
    const id = `${team}:${scene.pick([...Object.keys(firstOrders), 'stray'])}`
    scene.note('', `the row ${id} of ${list.list} is damaged`)
    try {
      await (scene.oneIn(2) ? list.put(id, 'wrong') : list.delete(id))
    } catch (error) {
      if (!isStoreError(error)) throw error
    }
  }

  async dayEnds(): Promise<void> {
    const scene = this.#scene
    // A wrong row in a list that had none is found within ten minutes.
    for (let look = 0; ; look++) {
      const problem = await scene.until(this.#compare(this.#servers.backEnd?.peer as Peer))
      if (problem === undefined) return scene.count('derived lists: all rows are right')
      if (look === 62) return scene.found('WRONG-ROW', problem)
      scene.count('derived lists: ten seconds of waiting at the end')
      await scene.pass(10_000)
    }
  }

  async #compare(peer: Peer): Promise<string | undefined> {
    const read = { r: this.#servers.count }
    const { entries } = await collectionsOf(peer, models[2]).team(team).orders.entries(read)
    const members = (await allTeamsOf(peer).get(team, read)).value?.members ?? []
    for (const [user, list] of listsOf(peer)) {
      const wanted = entries
        .filter(({ value }) => user === undefined || value.technician === user)
        .map(({ id, value }) => [`${team}:${id}`, labelOf(this.#release, value, members)])
      const held = (await list.entries(read)).entries.map(({ id, value }) => [id, value])
      if (!isDeepStrictEqual(held, wanted))
        return `${list.list} has ${JSON.stringify(held)}, not ${JSON.stringify(wanted)}`
    }
    return undefined
  }

  #serve({ peer, environment, isOver }: Process): void {
    const scene = this.#scene
    const isChanged = scene.oneIn(3)
    const release = (this.#release += Number(isChanged))
    const version = this.#hasVersion ? release : undefined
    const start = `a start with ${isChanged ? 'changed' : 'the same'} code`
    scene.count(`derived lists: ${start}, ${this.#hasVersion ? 'with' : 'without'} a version`)
    const onError = (error: unknown): void => {
      if (isOver()) return
      if (isStoreError(error)) scene.count(`derived lists: ${error.code}`)
      else scene.found('BROKE', `a derived list: ${String(error)}`)
    }
    for (const into of ['mine', 'board'])
      deriveDeclared({ peer, environment, model, namesUnder, traced: [], onError }, into, {
        from: 'orders',
        version,
        rows: (source, { members }) => {
          const order = source as Order
          const value = labelOf(release, order, members)
          return [into === 'mine' ? { user: order.technician, value } : { value }]
        }
      })
  }
}

/** By user. The team's board has none. */
function listsOf(peer: Peer) {
  const collections = collectionsOf(peer, declared)
  const { board } = collections.team(team)
  const lists = new Map<string | undefined, typeof board>([[undefined, board]])
  for (const user of users) lists.set(user, collections.user(user).mine)
  return lists
}

/** What an honest user does to the orders of her team. */
import { isStoreError } from '../../../../../src/dynamo/core/errors.ts'
import type { TeamOf } from '../../../../../src/entry/teams.ts'
import { marked } from '../model.ts'
import type { Screen } from '../screen.ts'
import { begin, taken, type Step } from '../step.ts'
import { users, type Role } from '../teams/model.ts'
import { blankOrder, bytesMax, fixedId, isScrap, team, type models, type Order } from './model.ts'
import type { Edit, EditKind } from './referee.ts'

type Office = TeamOf<(typeof models)[1]>

export const officeOf = ({ teams }: Screen): Office | undefined =>
  teams
    ?.live()
    .snapshot()
    .teams.find(({ id }) => id === team) as Office | undefined

const kindsOf: Readonly<Record<Role, readonly EditKind[]>> = {
  admin: ['revise', 'revise', 'revise', 'report', 'tag', 'assign'],
  member: ['report'],
  viewer: ['tag', 'tag', 'assign']
}

/** The rules of `model.ts`, said again. */
function allows({ role, kind, work }: Edit, { technician }: Order): boolean {
  return kindsOf[role].includes(kind) && (role !== 'member' || technician === work.account.user)
}

/** An order on the screen, which the user may edit. */
function pick({ page, account, orders }: Screen, office: Office, ofScraps = false) {
  const open = (orders?.snapshot().entries ?? []).filter(
    ({ id, value }) =>
      id !== fixedId &&
      (!ofScraps || isScrap(id)) &&
      (office.role !== 'member' || value.technician === account.user)
  )
  return open.length === 0 ? undefined : page.device.world.scene.pick(open)
}

function beginEdit(screen: Screen, { role }: Office, id: string, how: string, kind?: EditKind) {
  const { scene, referee } = screen.page.device.world
  const work = Object.assign(begin(screen, 'write', `${team}/${id}`), {
    team,
    collection: 'orders'
  })
  const edit: Edit = {
    work,
    id,
    role,
    kind: kind ?? scene.pick(kindsOf[role]),
    peer: screen.session.peer.peerId,
    isPut: how === 'put' && kind !== 'add',
    base: []
  }
  screen.page.note(`${how}: ${edit.kind} as ${role}, in version ${screen.version}`)
  scene.count(`edit of an order: ${how} as ${role}`)
  scene.count(`edit by version: ${screen.version} while ${referee.version} is out`)
  referee.begins(edit)
  return edit
}

/** Gives `undefined`, and so writes nothing, if the order has gone or is no longer hers. */
function changed({ page }: Screen, edit: Edit, old: Order | undefined): Order | undefined {
  const { scene } = page.device.world
  const { token } = edit.work
  if (old === undefined || !allows(edit, old)) return void (edit.work.isGivenUp = true)
  edit.base = Object.keys(old.marks)
  const toggled = (all: readonly string[], one: string): readonly string[] =>
    all.includes(one) ? all.filter(each => each !== one) : [...all, one]
  const serial = token.replaceAll(/\D/g, '')
  const { pipe, ...parts } = old.parts
  const changes: Partial<Record<EditKind, () => Partial<Order>>> = {
    report: () => ({
      status: scene.pick(['open', 'started', 'done']),
      notes: `by ${page.name}, ${serial}`,
      hours: old.hours + 1
    }),
    assign: () => ({ technician: scene.pick(users.filter(user => user !== 'ann')) }),
    tag: () => ({ tags: toggled(old.tags, scene.pick(['gas', 'urgent'])) }),
    revise: () => ({
      address: `Elm ${serial}`,
      price: old.price + scene.pick([-1, 5]),
      parts: pipe === 2 ? parts : { ...parts, pipe: (pipe ?? 0) + 1 }
    })
  }
  edit.written = changes[edit.kind]?.() ?? {}
  return { ...old, ...edit.written, marks: marked(token)(old.marks) }
}

function newOrder(screen: Screen, office: Office): readonly [Edit, Order] {
  const { scene, ledger } = screen.page.device.world
  const id = `${scene.pick(['kept', 'scrap'])} ${ledger.all.length + 10}`
  const edit = beginEdit(screen, office, id, 'put', 'add')
  const given = { address: 'Oak 1', technician: scene.pick(['bob', 'joann']), tags: ['gas'] }
  return [edit, { ...blankOrder(screen.version), ...given, marks: marked(edit.work.token)() }]
}

async function made(screen: Screen, edits: readonly Edit[], call: Promise<unknown>): Promise<void> {
  try {
    await call
  } catch (error) {
    const [first] = edits as [Edit]
    if (isStoreError(error) && error.code === 'ERR_REJECTED')
      if (officeOf(screen)?.role === first.role)
        screen.page.device.world.referee.callRefused(first, error.message)
    throw error
  }
  const kept = edits.filter(({ id, work }) => !isScrap(id) && work.isGivenUp !== true)
  await taken(
    screen,
    kept.map(({ work }) => work),
    call
  )
}

const inOffice =
  (step: (screen: Screen, office: Office) => Promise<void>): Step =>
  async screen => {
    const office = officeOf(screen)
    if (office !== undefined) await step(screen, office)
  }

export const orderSteps = {
  'update an order': inOffice(async (screen, office) => {
    const { id } = pick(screen, office) ?? {}
    if (id === undefined) return
    const edit = beginEdit(screen, office, id, 'update')
    const call = office.orders.update(id, old => changed(screen, edit, old))
    await made(screen, [edit], call)
  }),

  /** A form saves all its fields. */
  'put an order': inOffice(async (screen, office) => {
    const entry = pick(screen, office, true)
    if (entry === undefined) return
    const edit = beginEdit(screen, office, entry.id, 'put')
    const value = changed(screen, edit, entry.value)
    if (value !== undefined) await made(screen, [edit], office.orders.put(entry.id, value))
  }),

  'add an order': inOffice(async (screen, office) => {
    if (office.role === 'member') return
    const [edit, value] = newOrder(screen, office)
    await made(screen, [edit], office.orders.put(edit.id, value))
  }),

  'batch of orders': inOffice(async (screen, office) => {
    const { id } = pick(screen, office) ?? {}
    if (id === undefined) return
    const edit = beginEdit(screen, office, id, 'batch')
    const added = office.role === 'member' ? undefined : newOrder(screen, office)
    const call = screen.session.peer.batch(batch => {
      batch.update(office.orders, id, old => changed(screen, edit, old))
      if (added !== undefined) batch.put(office.orders, added[0].id, added[1])
    })
    await made(screen, added === undefined ? [edit] : [edit, added[0]], call)
  }),

  'delete an order': inOffice(async (screen, office) => {
    const entry = pick(screen, office, true)
    if (entry === undefined || office.role === 'member' || entry.value.status === 'started') return
    const edit = beginEdit(screen, office, entry.id, 'delete', 'delete')
    edit.base = Object.keys(entry.value.marks)
    await made(screen, [edit], office.orders.delete(entry.id))
  }),

  /** Joann has a limited role all day. The page must refuse at the call, also offline. */
  'try what is forbidden': inOffice(async (screen, office) => {
    const { page, account } = screen
    const { scene, referee } = page.device.world
    const { id } = pick(screen, office) ?? {}
    if (id === undefined) return
    const tries: Record<string, (old: Order) => Partial<Order>> = {
      'an unknown status': () => ({ status: 'lost' }),
      'too many bytes': () => ({ notes: 'x'.repeat(bytesMax) }),
      ...(account.user === 'joann' && {
        'a closed register': () => ({ address: 'Nowhere' }),
        'a closed counter': ({ price }) => ({ price: price + 1 })
      })
    }
    const [what, change] = scene.pick(Object.entries(tries))
    const mark = marked(referee.forbids(`${what}, from an honest page`))
    scene.count(`forbidden call: ${what}`)
    const result = await office.orders
      .update(id, old => old && { ...old, ...change(old), marks: mark(old.marks) })
      .catch((error: unknown) => {
        if (!isStoreError(error) || error.code !== 'ERR_REJECTED') throw error
      })
    if (result !== undefined) scene.found('LET-IN', `${page.name} has taken ${what}`)
  })
} satisfies Record<string, Step>

export const orderErrands: readonly (readonly (
  | keyof typeof orderSteps
  | 'submit'
  | 'resolve'
)[])[] = [
  ['update an order'],
  ['update an order', 'update an order'],
  ['update an order', 'update an order', 'submit'],
  ['update an order', 'try what is forbidden', 'update an order'],
  ['put an order', 'update an order'],
  ['add an order', 'update an order', 'update an order'],
  ['batch of orders', 'update an order'],
  ['update an order', 'delete an order'],
  ['resolve', 'update an order']
]

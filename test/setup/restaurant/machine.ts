/** One machine of the restaurant's app, with its accounts in the store. */
import { betterAuth } from 'better-auth'
import { z } from 'zod'
import { defineAction } from '../../../src/entry/actions.ts'
import { dynameshAdapter } from '../../../src/entry/better-auth.ts'
import { startServer, type ServerOptions } from '../../../src/entry/server.ts'
import { collectionsOf } from '../../../src/entry/teams.ts'
import { cookiesOf, password, quickOptions } from '../app/accounts.ts'
import { model, staff, team } from './model.ts'

export type MachineOptions = Omit<ServerOptions<void, typeof model>, 'cluster' | 'login'>

/** `onHook` gets the order and the user of each change. */
export async function startMachine(
  options: MachineOptions,
  onHook: (change: string) => void,
  start: typeof startServer = startServer
) {
  const mesh = await start({
    ...options,
    cluster: 'restaurant',
    model,
    login: async ({ headers }): Promise<{ user: string } | null> => {
      const found = await auth.api.getSession({ headers, query: { disableRefresh: true } })
      return found && { user: found.user.name }
    },
    actions: peer => ({
      bill: defineAction({
        input: z.string(),
        decide: id => id,
        apply: (id, { update }) =>
          update(
            collectionsOf(peer, model).team(team).orders,
            id,
            old => old && { ...old, billed: old.billed + 1 }
          )
      })
    }),
    derived: { dishes: { from: 'orders', rows: ({ dish }) => [{ value: dish }] } },
    onChange: { orders: ({ id, user }) => onHook(`${id} by ${user}`) }
  })
  const auth = betterAuth({ ...quickOptions, database: dynameshAdapter(mesh) })
  return { mesh, auth, ...collectionsOf(mesh.peer, model).team(team) }
}

/** One line for each error, of which an outage brings many. */
export function printError(failure: unknown): void {
  const { error = failure } = failure as { error?: unknown }
  console.error(`    onError: ${String(error)}`)
}

/** Founds the team, and gives the cookie of each member. */
export async function hireStaff({ mesh, auth }: Awaited<ReturnType<typeof startMachine>>) {
  const cookies = new Map<string, string>()
  await mesh.teams.found('boss', 'North', { id: team })
  for (const [name, role] of Object.entries(staff)) {
    const body = { name, email: `${name}@restaurant.example`, password }
    const answer = await auth.api.signUpEmail({ body, returnHeaders: true })
    cookies.set(name, cookiesOf(answer).get('cookie') ?? '')
    await mesh.teams.add(team, name, role)
  }
  return cookies
}

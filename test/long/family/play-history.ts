/** Checks the signed history against the ledger, after a member's modified page has tampered with it. */
import type { World } from './world.ts'

/** All devices have synced, and each has one open tab. */
export async function checkHistory(world: World): Promise<void> {
  const { ledger } = world
  const tabs = world.tabs.filter(({ device }) => ledger.people.mayRead(device.name))
  const forger = tabs.findLast(({ device }) => ledger.people.mayWrite(device.name))
  if (forger === undefined) return
  await forger.call('edit', { kind: 'add', id: 'recipe to copy' })
  await forger.call('forge')
  await world.sync(forger)
  for (const tab of tabs)
    await world.until(async () =>
      ledger
        .historyProblems(await tab.call('history'))
        .map(problem => `${tab.device.name} ${problem}`)
    )
  for (const tab of tabs) await world.untilListed(tab)
}

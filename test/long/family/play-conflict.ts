/** Ends each story with a conflict, since its steps may have made none. */
import type { Tab } from './device.ts'
import type { World } from './world.ts'

/** All devices have synced, and each has one open tab. They have again when this ends. */
export async function checkConflict(world: World): Promise<void> {
  const { people } = world.ledger
  const readers: Tab[] = []
  for (const tab of world.tabs)
    if (people.mayRead(tab.device.name) && (await tab.call('view')).noteTexts) readers.push(tab)
  const [away, online] = readers.filter(({ device }) => people.mayWrite(device.name))
  if (away === undefined || online === undefined) return
  const inTab = { device: away.device.name, app: away.app }

  await world.closeTabs([away])
  away.device.link.cut(true)
  const offline = await world.openTab(inTab)
  const texts = [await world.writeNote(offline), await world.writeNote(online)]
  await world.closeTabs([offline])
  away.device.link.cut(false)
  const back = await world.openTab(inTab)
  const tabs = readers.map(tab => (tab === away ? back : tab))
  for (const tab of [online, back]) await world.sync(tab)
  await untilAllShow(world, tabs, texts.toReversed())

  await back.call('chooseLosingNote')
  await untilAllShow(world, tabs, texts.slice(0, 1))
  await world.sync(back)
}

function untilAllShow(world: World, tabs: readonly Tab[], texts: readonly string[]): Promise<void> {
  return world.until(async () => {
    const problems: string[] = []
    for (const tab of tabs) {
      const shown = String((await tab.call('view')).noteTexts)
      if (shown !== String(texts))
        problems.push(`${tab.device.name} has the note ${shown}, and not ${String(texts)}`)
    }
    return problems
  })
}

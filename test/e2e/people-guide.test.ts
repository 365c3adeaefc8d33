/** The code of `docs/guides/people.md`, `roles.md` and `group-history.md`, built by Vite, in real tabs. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { preview } from 'vite'
import { expect, onTestFinished, test } from 'vitest'
import { startRelay } from '../../src/entry/relay.ts'
import { Shell, stepsOf } from '../setup/followed-page.ts'
import { tool } from '../setup/installed.ts'
import { startBrowser } from '../setup/launch.ts'
import { linkPackages } from '../setup/linked-app.ts'
import { ListUser } from '../setup/p2p-story.ts'
import { temporaryFolder } from '../setup/peers.ts'
import { long } from '../setup/sample.ts'

const main = `
  import { inviteLink } from 'dynamesh'
  import { useGroups } from 'dynamesh/groups/react'
  import { createRoot } from 'react-dom/client'
  import './linking.js'
  import { Flat, groups } from './members.jsx'

  const { id, invite } = await groups.join(location.href) ?? (await groups.list())[0] ?? await groups.create()
  // A script that is loaded on demand must not import the page's own, which would deadlock here.
  await groups.open(id)
  Object.assign(globalThis, { groups, link: inviteLink(location.href, invite) })
  const App = () => useGroups(groups)?.map(group => <Flat key={group.id} group={group} />)
  createRoot(document.querySelector('main')).render(<App />)`

/** Serves the guide's code with `script` as the page. */
async function siteOf(guide: string, script: string) {
  const root = await temporaryFolder()
  const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes: join(root, 'relay') })
  onTestFinished(() => relay.stop())
  linkPackages(root)
  for (const { file, text } of [
    ...stepsOf(guide),
    { file: 'main.jsx', text: script },
    { file: 'index.html', text: '<main></main><script type="module" src="main.jsx"></script>' }
  ])
    writeFileSync(join(root, file), text.replace('http://localhost:4310', relay.url))
  await new Shell(root, `${tool('vite')} build`).succeeds()
  const site = await preview({ root, configFile: false, preview: { host: '127.0.0.1', port: 0 } })
  onTestFinished(() => site.close())
  const browser = await startBrowser()
  onTestFinished(() => browser.close())
  async function userAt(url: string, name?: string): Promise<ListUser> {
    const user = new ListUser(await browser.newPage())
    user.page.on('dialog', dialog => void dialog.accept(name))
    await user.page.goto(url)
    if (name !== undefined) await user.press('Set your name')
    return user
  }

  return { url: site.resolvedUrls?.local[0] ?? '', userAt }
}

test(
  "the guide's page names its members, links a device, and removes a member from there",
  long,
  async () => {
    const { url, userAt } = await siteOf('docs/guides/people.md', main)
    const ada = await userAt(url, 'Ada')
    const ben = await userAt(await ada.page.evaluate<string>('link'), 'Ben')
    await ada.sees('Ben')
    const laptop = await userAt(
      await ada.page.evaluate<string>('groups.people.deviceLink(location.href)')
    )
    await laptop.press('Remove')
    await ben.sees('no longer in this group')
    await expect.poll(() => ada.page.locator('p').allTextContents()).toEqual(['Ada'])
  }
)

const familyMain = `
  import { useGroups } from 'dynamesh/groups/react'
  import { createRoot } from 'react-dom/client'
  import { Family, groups } from './family.jsx'

  const App = () => useGroups(groups)?.map(group => <Family key={group.id} group={group} />)
  createRoot(document.querySelector('main')).render(<App />)
  groups.join(location.href).then(
    joined => joined ?? groups.people.setName('Ma').then(() => groups.create()),
    error => document.body.append('This invitation is ' + error.details.invitation)
  )`

test(
  "the guide's page invites a viewer, makes her an owner, and withdraws an invitation",
  long,
  async () => {
    const { url, userAt } = await siteOf('docs/guides/roles.md', familyMain)
    const ma = await userAt(url)
    const invite = async (name: string): Promise<string> => {
      ma.page.removeAllListeners('dialog').once('dialog', dialog => void dialog.accept(name))
      const shown = ma.page.locator('output')
      const [before] = await shown.allTextContents()
      await ma.press('Invite')
      await ma.sees(`${name}: invited`)
      return shown.filter({ hasNotText: before ?? 'no link' }).innerText()
    }
    const link = await invite('Gran')
    const gran = await userAt(link)
    await ma.sees('Gran: viewer')
    await (await userAt(link)).sees('This invitation is used')
    await ma.press('Make owner')
    await gran.sees('Gran: owner')

    const unwanted = await invite('Nanny')
    await gran.press('Withdraw')
    await gran.page.getByText('Nanny').waitFor({ state: 'hidden' })
    await (await userAt(unwanted)).sees('This invitation is withdrawn')
  }
)

const clubMain = `
  import { createRoot } from 'react-dom/client'
  import { Clubs } from './club.jsx'

  createRoot(document.querySelector('main')).render(<Clubs />)`

test(
  "the guide's dialogs show the app's noun, its own word, and the other defaults",
  long,
  async () => {
    const { url, userAt } = await siteOf('docs/guides/roles.md', clubMain)
    const ada = await userAt(url)
    await ada.press('New club')
    await ada.press('Invite')
    await ada.sees('A member sees and edits the club.')
    await ada.page.getByLabel('Their name').fill('Ben')
    await ada.press('Make a pass')
    const ben = await userAt(await ada.page.getByLabel('Link', { exact: true }).inputValue())
    await ben.press('Join the club')
    await ben.sees('Up to date')
    await ben.press('Members')
    await expect
      .poll(() => ben.page.locator('.people strong').allTextContents())
      .toContain('Ben (you)')
  }
)

const pastMain = `
  import { inviteLink } from 'dynamesh'
  import { StrictMode } from 'react'
  import { createRoot } from 'react-dom/client'
  import { groups, itemsOf, Past } from './past.jsx'

  async function start() {
    const joined = await groups.join(location.href)
    await groups.people.setName(joined ? 'Ben' : 'Ada')
    const { id, invite } = joined ?? await groups.create()
    const peer = await groups.open(id)
    Object.assign(globalThis, { peer, items: itemsOf(peer), link: inviteLink(location.href, invite) })
    createRoot(document.querySelector('main')).render(<StrictMode>Ready <Past peer={peer} /></StrictMode>)
  }
  start()`

test("the guide's page says who deleted an entry, restores it, and marks a field", async () => {
  const { url, userAt } = await siteOf('docs/guides/search.md', pastMain)
  const ada = await userAt(url)
  await ada.sees('Ready')
  await ada.page.evaluate("items.put('milk', { title: 'Milk', amount: 9 })")
  await ada.page.evaluate("items.delete('milk')")
  const ben = await userAt(await ada.page.evaluate<string>('link'))
  await ben.sees('Ada deleted milk')
  await ben.press('Restore Milk')
  await ada.sees('Ben added milk')
  await ada.page.getByText('Restore Milk').waitFor({ state: 'hidden' })
  await ben.page.evaluate(
    "peer.batch(batch => batch.update(items, 'milk', milk => ({ ...milk, title: 'Beer' })))"
  )
  await ada.sees('Unconfirmed: title')
  expect(await ada.page.evaluate("items.get('milk').then(({ value }) => value.amount)")).toBe(9)
})

/** The code of `docs/guides/groups.md`, `people.md` and `search.md`, built by Vite, in real tabs. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { preview } from 'vite'
import { expect, onTestFinished, test } from 'vitest'
import { startRelay } from '../../../src/entry/relay.ts'
import { Shell, stepsOf } from '../../setup/followed-page.ts'
import { tool } from '../../setup/installed.ts'
import { startBrowser } from '../../setup/launch.ts'
import { linkPackages } from '../../setup/linked-app.ts'
import { ListUser } from '../../setup/groups/p2p-story.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { long } from '../../setup/sample.ts'
import { saveTripPlanner } from '../../setup/groups/trip-planner.ts'

const members = `
  import { authored, record, text } from 'dynamesh'
  import { openGroups } from 'dynamesh/groups'
  import { people } from 'dynamesh/groups/people'
  import { useGroupPeer, useOwnName, usePeople } from 'dynamesh/groups/react'
  import { useEntries } from 'dynamesh/react'

  export const groups = openGroups({ relays: 'http://localhost:4310', people })
  const cost = authored(record({ title: text() }))

  export function Flat({ group }) {
    const peer = useGroupPeer(groups, group.id)
    const flatmates = usePeople(groups, peer)
    const { entries } = useEntries(peer?.collection('costs', { of: cost }))
    const name = useOwnName(groups)
    return <>
      {group.isRemoved && <p>You are no longer in this group. This is your last copy.</p>}
      <button onClick={() => groups.people.setName(prompt('Your name') ?? name)}>{name || 'Set your name'}</button>
      {entries.map(({ id, value, lastChange }) => (
        <p key={id}>{value.title}, by {flatmates?.personOf(lastChange?.writer)?.name}</p>
      ))}
      {flatmates?.members.map(person => (
        <p key={person.id}>
          {person.name}
          {group.isOwner && !person.isSelf && (
            <button onClick={() => groups.people.remove(group.id, person.id).catch(alert)}>Remove</button>
          )}
        </p>
      ))}
    </>
  }`

const linking = `
  import { groups } from './members.jsx'

  const ask = () => confirm('Did you make this link yourself? Its maker gets all your groups.')
  if (await groups.people.linkDevice(location.href, { confirm: ask })) location.replace('#/')`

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

const saveFiles =
  (files: Readonly<Record<string, string>>) =>
  (root: string, relayUrl: string): void => {
    const page = { 'index.html': '<main></main><script type="module" src="main.jsx"></script>' }
    for (const [file, text] of Object.entries({ ...files, ...page }))
      writeFileSync(join(root, file), text.replace('http://localhost:4310', relayUrl))
  }

/** Serves the guide's code with `script` as the page. */
function siteOf(guide: string, script: string) {
  const blocks = stepsOf(guide).filter(({ file }) => file !== '')
  const files = Object.fromEntries(blocks.map(({ file, text }) => [file, text]))
  return serve(saveFiles({ ...files, 'main.jsx': script }))
}

/** Builds and serves what `save` writes. */
async function serve(save: (root: string, relayUrl: string) => void) {
  const root = await temporaryFolder()
  const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes: join(root, 'relay') })
  onTestFinished(() => relay.stop())
  linkPackages(root)
  save(root, relay.url)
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
  'a page without the dialogs names its members, links a device, and removes a member from there',
  long,
  async () => {
    const { url, userAt } = await serve(
      saveFiles({ 'members.jsx': members, 'linking.js': linking, 'main.jsx': main })
    )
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

test('the trip planner shares a trip, invites a viewer, and removes a member', long, async () => {
  const { url, userAt } = await serve((root, relayUrl) =>
    saveTripPlanner(root, relayUrl, {
      imports: "import { People } from './trip-people.jsx'",
      markup: '<People group={group} peer={peer} />',
      before: '<fieldset'
    })
  )
  const ada = await userAt(url)
  const openShownLink = async (): Promise<ListUser> => {
    const link = await ada.page.getByLabel('Link', { exact: true }).inputValue()
    await ada.press('Close')
    return userAt(link)
  }
  ada.page.removeAllListeners('dialog').once('dialog', dialog => void dialog.accept('Italy'))
  await ada.press('New trip')
  await ada.enter('New stop', 'Rome')
  await ada.press('Share')
  const ben = await openShownLink()
  await ben.sees('Italy')
  expect(ben.page.url()).toBe(`${url}#/`)
  await ben.press('Book')
  await ada.sees('Rome is booked')
  await ben.press('Profile')
  await ben.enter('Your name', 'Ben')

  await ada.press('Invite')
  await ada.page.getByLabel('Their name').fill('Gran')
  await ada.press('Viewer', 'Get a link')
  const gran = await openShownLink()
  await gran.press('Join the group')
  await gran.sees('Rome is booked')
  expect(await gran.page.getByLabel('New stop').isDisabled()).toBe(true)

  await ada.press('Members', 'Remove Ben', 'Remove')
  await ben.sees('Link withdrawn')
  await ada.page.getByRole('dialog', { name: 'Members' }).waitFor()
  await ada.press('Close', 'Delete')
  await gran.page.getByText('Rome is booked').waitFor({ state: 'hidden' })
  await ben.sees('Rome is booked')
})

const familyMain = `
  import { useGroupPeer, useGroups } from 'dynamesh/groups/react'
  import { createRoot } from 'react-dom/client'
  import { Family } from './family.jsx'
  import { groups } from './trip-data.js'

  const Trip = ({ group }) => <Family group={group} peer={useGroupPeer(groups, group.id)} />
  const App = () => useGroups(groups)?.map(group => <Trip key={group.id} group={group} />)
  createRoot(document.querySelector('main')).render(<App />)
  groups.join(location.href).then(
    joined => joined ?? groups.people.setName('Ma').then(() => groups.create()),
    error => document.body.append('This invitation is ' + error.details.invitation)
  )`

test(
  "the guide's page invites a viewer, makes her an owner, and withdraws an invitation",
  long,
  async () => {
    const { url, userAt } = await serve((root, relayUrl) => {
      saveTripPlanner(root, relayUrl)
      saveFiles({ 'main.jsx': familyMain })(root, relayUrl)
    })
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

const club = `
  import { openGroups } from 'dynamesh/groups'
  import { DialogsProvider, englishWords, InviteDialog, LinkOpener, MembersDialog, SyncStatus } from 'dynamesh/groups/dialogs'
  import { people } from 'dynamesh/groups/people'
  import { useGroupPeer, useGroups, usePageLink } from 'dynamesh/groups/react'
  import { useState } from 'react'

  const groups = openGroups({ relays: 'http://localhost:4310', people })
  const page = location.origin + location.pathname
  const words = { ...englishWords('club', 'clubs'), getLink: 'Make a pass' }

  export function Clubs() {
    const link = usePageLink()
    const clubs = useGroups(groups)
    return (
      <DialogsProvider groups={groups} page={page} words={words} onError={error => alert(error.message)}>
        {link && <LinkOpener link={link} home='#/' onDone={() => location.replace('#/')} />}
        {!link && clubs?.map(group => <Club key={group.id} group={group} />)}
        <button onClick={() => groups.create({ name: 'Chess' })}>New club</button>
      </DialogsProvider>
    )
  }

  function Club({ group }) {
    const peer = useGroupPeer(groups, group.id)
    const [dialog, setDialog] = useState()
    const close = () => setDialog(undefined)
    return (
      <section>
        <SyncStatus group={group} peer={peer} />
        {group.isOwner && <button onClick={() => setDialog('invite')}>Invite</button>}
        <button onClick={() => setDialog('members')}>Members</button>
        {dialog === 'invite' && <InviteDialog group={group} onClose={close} />}
        {dialog === 'members' && <MembersDialog group={group} peer={peer} onClose={close} />}
      </section>
    )
  }`

const clubMain = `
  import { createRoot } from 'react-dom/client'
  import { Clubs } from './club.jsx'

  createRoot(document.querySelector('main')).render(<Clubs />)`

test("the dialogs show the app's noun, its own word, and the other defaults", long, async () => {
  const { url, userAt } = await serve(saveFiles({ 'club.jsx': club, 'main.jsx': clubMain }))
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
})

const pastMain = `
  import { counter, inviteLink, record, text } from 'dynamesh'
  import { StrictMode } from 'react'
  import { createRoot } from 'react-dom/client'
  import { groups, itemsOf, Past } from './past.jsx'

  async function start() {
    const joined = await groups.join(location.href)
    await groups.people.setName(joined ? 'Ben' : 'Ada')
    const { id, invite } = joined ?? await groups.create()
    const peer = await groups.open(id)
    const unrecorded = peer.collection('items', { of: record({ title: text(), amount: counter() }) })
    Object.assign(globalThis, { peer, unrecorded, items: itemsOf(peer), link: inviteLink(location.href, invite) })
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
  await ada.sees('Ben restored milk')
  await ada.page.getByText('Restore Milk').waitFor({ state: 'hidden' })
  await ben.page.evaluate(
    "peer.batch(batch => batch.update(items, 'milk', milk => ({ ...milk, title: 'Tea' })))"
  )
  await ada.sees('Ben edited milk')
  await ada.page.getByText('Unconfirmed').waitFor({ state: 'hidden' })
  await ben.page.evaluate("unrecorded.update('milk', milk => ({ ...milk, title: 'Beer' }))")
  await ada.sees('Unconfirmed: title')
  expect(await ada.page.evaluate("items.get('milk').then(({ value }) => value.amount)")).toBe(9)
})

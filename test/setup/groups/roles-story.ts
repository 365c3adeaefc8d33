/**
 * A family uses the invitations, the roles and the lockout of the app of `dynamesh create --p2p`.
 * Their pages are never open at once.
 */
import assert from 'node:assert/strict'
import { visit, type ListUser, type Stage } from './p2p-story.ts'

export async function tellRolesStory(stage: Stage): Promise<void> {
  const links = await inviteFamily(stage)
  const savedLink = await acceptInvitations(stage, links)
  await recoverEdits(stage)
  await removeNanny(stage)
  await lockPhoneOut(stage, savedLink)
}

const atList = <Result>(
  stage: Stage,
  name: string,
  act: (user: ListUser) => Promise<Result>,
  options = { isOffline: false }
): Promise<Result> => {
  const openAndAct = async (user: ListUser): Promise<Result> => {
    await user.follow('Baby')
    return act(user)
  }
  return visit(stage, name, stage.url, openAndAct, options)
}

type Links = Readonly<Record<'pa' | 'nanny' | 'gran' | 'uncle', string>>

function inviteFamily(stage: Stage): Promise<Links> {
  return visit(stage, 'ma', stage.url, async ma => {
    await ma.press('You and your devices')
    await ma.enter('Your name', 'Ma')
    await ma.createList('Baby', 'Nappies')
    await stage.reached?.('owner', ma.page)
    await ma.press('Invite')
    await stage.reached?.('invite', ma.page)
    await ma.press('Close')
    const pa = await ma.invite('Pa', 'Owner')
    await stage.reached?.('invitation', ma.page)
    await ma.press('Close')
    const invite = async (name: string, role: 'Member' | 'Viewer'): Promise<string> => {
      const link = await ma.invite(name, role)
      await ma.press('Close')
      return link
    }
    const nanny = await invite('Nanny', 'Member')
    const gran = await invite('Gran', 'Viewer')
    const uncle = await invite('Uncle', 'Member')
    await ma.press('Members')
    await ma.seesPeople('Ma (you)', 'Pa', 'Nanny', 'Gran', 'Uncle')
    await ma.sees('Invited as viewer')
    await stage.reached?.('invited', ma.page)
    await ma.press('Withdraw Uncle')
    await ma.seesPeople('Ma (you)', 'Pa', 'Nanny', 'Gran')
    await ma.sees('Up to date')
    return { pa, nanny, gran, uncle }
  })
}

/** Returns the device link that Gran saves against a lost phone. */
async function acceptInvitations(stage: Stage, links: Links): Promise<string> {
  const join = async (user: ListUser): Promise<void> => {
    await user.press('Join the list')
    await user.lists('Nappies')
    assert.match(user.page.url(), /#\/lists\/\w+$/)
    await user.sees('Up to date')
  }
  await visit(stage, 'pa', links.pa, join)
  await visit(stage, 'nanny', links.nanny, async nanny => {
    await nanny.sees('You are invited')
    await stage.reached?.('invited-guest', nanny.page)
    await join(nanny)
    await nanny.page.waitForFunction(
      () => navigator.serviceWorker.controller?.state === 'activated'
    )
  })
  await visit(stage, 'uncle', links.uncle, async uncle => {
    await uncle.press('Join the list')
    await uncle.sees('This invitation was withdrawn')
    assert.equal(await uncle.page.getByText('Try again').count(), 0)
    await stage.reached?.('withdrawn', uncle.page)
    await uncle.page.goto(links.nanny)
    await uncle.press('Join the list')
    await uncle.sees('This invitation has been used')
    await uncle.follow('All lists')
    await uncle.sees('Lists for you')
  })
  return visit(stage, 'gran', links.gran, async gran => {
    await join(gran)
    await gran.sees('View only')
    assert.equal(await gran.page.locator('main input:enabled').count(), 0)
    await gran.press('Members')
    // The roster lists a viewer only after an owner's visit.
    await gran.seesPeople('Ma', 'Pa', 'Nanny')
    await stage.reached?.('members-of-viewer', gran.page)
    await gran.press('Close')
    await gran.follow('All lists')
    await gran.press('You and your devices', 'Link a device')
    return gran.page.getByRole('textbox', { name: 'Link' }).inputValue()
  })
}

/** The nanny becomes a viewer while she has two unsent items, and Ma accepts one of them. */
async function recoverEdits(stage: Stage): Promise<void> {
  const addOffline = async (nanny: ListUser): Promise<void> => {
    for (const title of ['Wipes', 'Sweets']) await nanny.enter('Add an item', title)
    await nanny.lists('Nappies', 'Wipes', 'Sweets')
    await nanny.sees('Edits only on this device')
  }
  await atList(stage, 'nanny', addOffline, { isOffline: true })
  await atList(stage, 'ma', async ma => {
    await ma.press('Members')
    await hasRole(ma, 'Pa', 'Owner')
    await changeRole(ma, 'Nanny', 'Viewer')
    await changeRole(ma, 'Gran', 'Member')
    await ma.seesPeople('Ma (you)', 'Pa', 'Nanny', 'Gran')
    await ma.sees('Up to date')
    await stage.reached?.('roles', ma.page)
  })
  const file = await atList(stage, 'nanny', async nanny => {
    await nanny.sees('View only')
    await nanny.lists('Nappies')
    await nanny.sees('Sweets')
    await nanny.sees('Up to date')
    const shown = await nanny.page.locator('.unsent li').allTextContents()
    assert.deepEqual(shown.toSorted(), ['Sweets', 'Wipes'])
    await stage.reached?.('unsent', nanny.page)
    const saved = await nanny.saveEdits()
    await nanny.press('Discard…', 'Discard')
    await nanny.page.locator('.unsent').waitFor({ state: 'hidden' })
    return saved
  })
  await atList(stage, 'ma', async ma => {
    await ma.lists('Nappies')
    await ma.openEdits(file)
    await ma.page.getByRole('checkbox', { name: 'Sweets' }).uncheck()
    await stage.reached?.('review', ma.page)
    await ma.press('Accept')
    await ma.lists('Nappies', 'Wipes')
    await ma.sees('Up to date')
  })
}

const hasRole = ({ page }: ListUser, name: string, role: string): Promise<void> =>
  page
    .getByLabel(`Role of ${name}`)
    .locator(':checked', { hasText: role })
    .waitFor({ state: 'attached' })

async function changeRole(owner: ListUser, name: string, role: string): Promise<void> {
  await owner.page.getByLabel(`Role of ${name}`).selectOption(role)
  await owner.press('Change role')
  await hasRole(owner, name, role)
}

/** The second owner removes her, and Gran follows the new link without a tap. */
async function removeNanny(stage: Stage): Promise<void> {
  await atList(stage, 'pa', async pa => {
    await pa.lists('Nappies', 'Wipes')
    await pa.press('Members', 'Remove Nanny', 'Remove')
    await pa.seesPeople('Ma', 'Pa (you)', 'Gran')
    await pa.press('Close')
    await pa.enter('Add an item', 'Milk')
    await pa.lists('Nappies', 'Wipes', 'Milk')
    await pa.sees('Up to date')
  })
  await atList(stage, 'nanny', async nanny => {
    await nanny.sees('you keep your copy')
    assert.equal(await nanny.page.getByText('Milk').count(), 0)
  })
  await atList(stage, 'gran', async gran => {
    await gran.lists('Nappies', 'Wipes', 'Milk')
    await gran.enter('Add an item', 'Socks')
    await gran.lists('Nappies', 'Wipes', 'Milk', 'Socks')
    await gran.sees('Up to date')
  })
}

/** Gran has lost her phone. She opens her saved link on a new one, and tells Ma its code. */
async function lockPhoneOut(stage: Stage, savedLink: string): Promise<void> {
  const before = ['Nappies', 'Wipes', 'Milk', 'Socks']
  const code = await visit(stage, 'gran-new', savedLink, async gran => {
    await gran.press('Yes, it is my link')
    await gran.follow('Baby')
    await gran.lists(...before)
    await gran.sees('Up to date')
    await gran.follow('All lists')
    await gran.press('You and your devices')
    await stage.reached?.('profile', gran.page)
    await gran.press('I lost a phone…')
    await stage.reached?.('lost-phone', gran.page)
    await gran.press('Lock out')
    const shown = await gran.page.locator('dialog code').textContent()
    await stage.reached?.('lockout-code', gran.page)
    await gran.press('Close')
    await gran.follow('Waits for an owner')
    assert.equal(await gran.page.locator('main code').textContent(), shown)
    await gran.sees('Up to date')
    return shown
  })
  await atList(stage, 'ma', async ma => {
    await ma.sees('Gran has lost a phone')
    assert.equal(await ma.page.locator('main code').textContent(), code)
    await stage.reached?.('lockout-request', ma.page)
    await ma.press('The code is the same…', 'Lock out')
    await ma.page.getByRole('dialog').waitFor({ state: 'hidden' })
    await ma.page.getByText('Gran has lost a phone').waitFor({ state: 'hidden' })
    await ma.enter('Add an item', 'Rattle')
    await ma.lists(...before, 'Rattle')
    await ma.sees('Up to date')
  })
  await atList(stage, 'gran', async finder => {
    await finder.sees('you keep your copy')
    await finder.lists(...before)
    assert.equal(await finder.page.locator('main input:enabled').count(), 0)
  })
  await atList(stage, 'gran-new', async gran => {
    await gran.lists(...before, 'Rattle')
    await gran.enter('Add an item', 'Bib')
    await gran.lists(...before, 'Rattle', 'Bib')
    await gran.sees('Up to date')
    await gran.page.locator('code').waitFor({ state: 'hidden' })
  })
  await atList(stage, 'pa', async pa => {
    await pa.lists(...before, 'Rattle', 'Bib')
    // Her item from the lost phone and the one from the new phone are both hers.
    await pa.page.getByTitle('Added by Gran').nth(1).waitFor()
    await pa.press('Members')
    await pa.seesPeople('Ma', 'Pa (you)', 'Gran')
    await hasRole(pa, 'Gran', 'Member')
  })
}

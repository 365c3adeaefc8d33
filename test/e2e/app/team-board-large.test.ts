/**
 * The team board with 2,000 cards and three users, of whom one has a phone. They go offline, lose a
 * board, and lose an edge peer. If `DYNAMESH_SCREENSHOTS` names a folder, screenshots are saved
 * there. With `DYNAMESH_TRACES`, each step saves a trace for Chromium's DevTools, and prints its
 * longest task on a main thread.
 */
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { long } from '../../setup/sample.ts'
import { BoardRun, patient, type User } from './team-board-run.ts'

const run = new BoardRun()
let ada: User
let ben: User
let cyd: User

function step(title: string, steps: () => Promise<void>): void {
  // oxlint-disable-next-line vitest/valid-title -- each caller passes a sentence
  test(title, async () => {
    const folder = process.env['DYNAMESH_TRACES']
    if (folder === undefined) await steps()
    else
      process.stdout.write(
        `longest task ${await run.longestTaskMs(steps, join(folder, `${title.replace(/\W+/g, '-')}.json`))} ms: ${title}\n`
      )
    expect(run.complaints).toEqual([])
  })
}

async function shoot({ page }: User, name: string): Promise<void> {
  expect(
    await page.evaluate(() => document.documentElement.scrollWidth - innerWidth),
    `${name} fits its screen`
  ).toBe(0)
  const folder = process.env['DYNAMESH_SCREENSHOTS']
  if (folder !== undefined) await page.screenshot({ path: join(folder, `${name}.png`) })
}

async function seeCards(users: readonly User[], count: number): Promise<void> {
  const countOf = async ({ page }: User): Promise<number> =>
    (await page.locator('.column .count').allTextContents()).reduce(
      (sum, text) => sum + Number(text),
      0
    )
  for (const user of users) await expect.poll(() => countOf(user), patient).toBe(count)
}

/** Takes a card by its grip with a finger, and lifts the finger at the top of another card. */
async function dragByTouch(user: User, title: string, above: string): Promise<void> {
  const [grip, target] = [
    await user.card(title).locator('.grip').boundingBox(),
    await user.card(above).boundingBox()
  ]
  if (grip === null || target === null) throw new Error('a card is not on the screen')
  const session = await user.page.context().newCDPSession(user.page)
  const x = grip.x + 20
  await session.send('Input.dispatchTouchEvent', {
    type: 'touchStart',
    touchPoints: [{ x, y: grip.y + 20 }]
  })
  for (const y of [grip.y - 10, target.y + 5])
    await session.send('Input.dispatchTouchEvent', { type: 'touchMove', touchPoints: [{ x, y }] })
  await user.page.locator('[data-mark=before]', { hasText: above }).waitFor()
  await shoot(user, 'phone-drag')
  await session.send('Input.dispatchTouchEvent', { type: 'touchEnd', touchPoints: [] })
}

describe('a board of 2,000 cards', { ...long, timeout: 400_000 }, () => {
  beforeAll(() => run.start('--cards', '2000'))
  afterAll(() => run.end())

  step('three users log in, get all cards, and see each other', async () => {
    ada = await run.logIn('Ada')
    ben = await run.logIn('Ben')
    cyd = await run.logIn('Cyd', {
      viewport: { width: 375, height: 740 },
      hasTouch: true,
      isMobile: true
    })
    await seeCards([ada, ben, cyd], 2000)
    for (const user of [ada, cyd]) await user.seesHere('Ada', 'Ben', 'Cyd')
    expect(await ada.page.locator('.card').count()).toBe(80)
    await shoot(ada, 'board')
    await shoot(cyd, 'phone-board')
  })

  step('cards are moved by mouse, by finger and by keyboard, and found', async () => {
    await ada.drag('Pay by bank transfer', 'Send a receipt after each order')
    await dragByTouch(cyd, 'Search finds nothing for plurals', 'Write the welcome email')
    await ben.page.getByLabel('Find a card').fill('card 1989')
    await ben.card('Sample card 1989').press('Shift+ArrowRight')
    await ben.column('Doing').getByText('Sample card 1989').waitFor()
    await ben.page.getByLabel('Find a card').clear()
    for (const user of [ada, ben, cyd]) {
      await user.seesFirst('To do', 'Search finds nothing for plurals', 'Write the welcome email')
      await user.seesFirst(
        'Review',
        'Explain shipping costs',
        'Pay by bank transfer',
        'Send a receipt after each order'
      )
    }
    await seeCards([ada, ben, cyd], 2000)
  })

  step('"My cards" has those of two boards', async () => {
    await ada.enter('New board', 'Sample team offsite')
    await ada.page.getByRole('heading', { name: 'Sample team offsite' }).waitFor()
    await ada.enter('Add a card', 'Book a room', ada.column('To do'))
    await ada.card('Book a room').click()
    await ada.page.getByRole('combobox', { name: 'Assignee' }).selectOption('ada')
    await ada.click('Close')
    await ada.page.getByRole('link', { name: 'My cards' }).click()
    await ada.page.getByRole('heading', { name: 'My cards 290' }).waitFor()
    await ada.sees('Sample team offsite · To do')
    await shoot(ada, 'my-cards')
    await ada.page.getByRole('link', { name: 'Sample shop launch', exact: true }).click()
    await seeCards([ada], 2000)
  })

  step('three write one description', async () => {
    for (const user of [ada, ben, cyd]) await user.card('Redesign the checkout page').click()
    await ada.type('One page, and no account needed. ')
    await expect.poll(() => ben.description(), patient).toContain('needed. ')
    await ben.type('Show the total early.')
    for (const user of [ada, cyd])
      await expect
        .poll(() => user.description(), patient)
        .toBe('One page, and no account needed. Show the total early.')
    await cyd.page.locator('.cm-ySelectionInfo', { hasText: 'Ben Sample' }).waitFor()
    await shoot(ada, 'card')
    await shoot(cyd, 'phone-card')
    for (const user of [ben, cyd]) await user.sees('All saved')
    await cyd.click('Close')
  })

  step(
    'offline edits outlast a reload without a network, and merge with those of the others',
    async () => {
      await ben.goOffline()
      await ben.type(' Offline.')
      await ben.enter('Write a comment', 'Written on a train')
      await ben.page.getByLabel('Title').fill('Redesign the checkout')
      await ben.click('Close')
      await ben.drag('The logo is blurred on phones', 'Explain shipping costs')
      await ben.enter('Add a card', 'Made offline', ben.column('Done'))
      await ben.sees('Saved on this device')
      await ada.page.getByRole('combobox', { name: 'Label' }).selectOption('Feature')
      await ada.page.getByRole('textbox', { name: 'Description' }).press('Control+Home')
      await ada.page.keyboard.type('Goal: ')

      await ben.page.reload()
      await seeCards([ben], 2001)
      await ben.seesFirst('Review', 'The logo is blurred on phones')
      await ben.sees('Saved on this device')
      await shoot(ben, 'offline')
      await ben.card('Redesign the checkout').click()
      await expect.poll(() => ben.description(), patient).toMatch(/^One page.* Offline\.$/)
      await ben.sees('Written on a train')

      ben.link.cut(false)
      await ada.sees('Written on a train')
      for (const user of [ada, ben]) {
        await expect
          .poll(() => user.description(), patient)
          .toBe('Goal: One page, and no account needed. Show the total early. Offline.')
        await user.click('Close')
        await user.card('Redesign the checkout').getByText('Feature').waitFor()
        await user.sees('All saved')
      }
      await cyd.seesFirst('Review', 'The logo is blurred on phones')
      await seeCards([ada, ben, cyd], 2001)
    }
  )

  step(
    'the offline work of a removed member is refused and kept, and counts when she is invited again',
    async () => {
      await cyd.goOffline()
      await cyd.enter('Add a card', 'Too late', cyd.column('To do'))
      await cyd.card('Too late').click()
      await cyd.enter('Write a comment', 'Sorry')
      await cyd.click('Close')
      await cyd.sees('Saved on this device')
      await ada.remove('Cyd')
      await ada.sees('All saved')
      cyd.link.cut(false)
      await cyd.page
        .getByRole('alert', { name: 'Refused work' })
        .getByText('The card “Too late”')
        .waitFor()
      await cyd.sees('Your comment was “Sorry”.')
      await cyd.sees('This board is not shared with you.')
      await cyd.click('Log out')
      await cyd.sees('Logging out would lose it.')
      await cyd.click('Dismiss')
      await shoot(cyd, 'phone-refused')
      await ada.seesHere('Ada', 'Ben')
      await seeCards([ada], 2001)

      const link = await ada.invite()
      await shoot(ada, 'members')
      await ada.click('Close')
      await cyd.join(link)
      await cyd.click('Members')
      await shoot(cyd, 'phone-members')
      await cyd.click('Close')
      await ada.seesFirst('To do', 'Too late')
      await seeCards([ada, ben, cyd], 2002)
      await cyd.sees('All saved')
    }
  )

  step('all go on when the edge peer of a user is killed', async () => {
    await expect.poll(() => ada.link.ports, patient).toHaveLength(1)
    const pid = run.edges.get(ada.link.ports[0] ?? 0)
    if (pid === undefined) throw new Error('Ada is connected to none of the edge peers')
    process.kill(pid, 'SIGKILL')
    await ada.enter('Add a card', 'After the kill', ada.column('Doing'))
    await ben.drag('After the kill', 'Made offline')
    await cyd.seesFirst('Done', 'After the kill', 'Made offline')
    await ben.card('Made offline').click()
    await ben.page.getByText('Delete this card…').click()
    await ben.click('Delete it, with its description and comments')
    await seeCards([ada, ben, cyd], 2002)
    for (const user of [ada, ben, cyd]) await user.sees('All saved')
    await ada.seesHere('Ada', 'Ben', 'Cyd')
  })

  step(
    'with all servers stopped the page opens, and its edits arrive when the command runs again',
    async () => {
      await ada.page.waitForFunction(() => navigator.serviceWorker.controller !== null)
      await run.stopServers()
      await ada.page.reload()
      await ada.enter('Add a card', 'While all was down', ada.column('Review'))
      await ada.card('Prices are rounded twice').click()
      await ada.page.getByText('Delete this card…').click()
      await ada.click('Delete it, with its description and comments')
      await ada.sees('Saved on this device')
      await run.startServers()
      for (const user of [ben, cyd]) await user.seesFirst('Review', 'While all was down')
      await seeCards([ada, ben, cyd], 2002)
      await ada.sees('All saved')
      expect(await ada.page.getByRole('alert').count()).toBe(0)
    }
  )

  step(
    'a login that has ended leads to the login page, and the board is back after it',
    async () => {
      await ada.page.context().clearCookies()
      await ada.enter('New board', 'Without a login')
      await ada.click('Log in as Ada Sample')
      await ada.page.getByRole('heading', { name: 'Without a login' }).waitFor()
      await ada.sees('All saved')
      await ada.page.getByRole('link', { name: 'Sample shop launch', exact: true }).click()
      await seeCards([ada], 2002)
    }
  )

  step(
    'logging out deletes the data of the device, and the next login gets all from the servers',
    async () => {
      await ben.click('Log out')
      await ben.sees('Log in with a sample account.')
      expect(await ben.page.evaluate(() => indexedDB.databases())).toEqual([])
      await shoot(ben, 'login')
      await ben.click('Log in as Cyd Sample')
      await seeCards([ben], 2002)
      await ben.seesFirst('Done', 'After the kill', 'Choose the typefaces')
    }
  )
})

/**
 * The second example, started by its one command. `team-board-large.test.ts` has three users, 2,000
 * cards and the faults.
 */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { isPictureBlocked } from '../groups/picture-policy.ts'
import { BoardRun, patient, type User } from './team-board-run.ts'

const run = new BoardRun()
let ada: User
let ben: User

beforeAll(async () => {
  await run.start()
  ada = await run.logIn('Ada')
  ben = await run.logIn('Ben')
})
afterAll(() => run.end())

test('two users see each other, and the cards that they add and move by mouse and by keyboard', async () => {
  await ada.seesHere('Ada', 'Ben')
  await ada.enter('Add a card', 'Try the board', ada.column('To do'))
  await ben.drag('Try the board', 'Pay by bank transfer')
  await ada.seesFirst(
    'Doing',
    'Redesign the checkout page',
    'Try the board',
    'Pay by bank transfer'
  )
  await ada.card('Try the board').press('Shift+ArrowRight')
  await ada.column('Review').locator('.card:focus').press('Shift+ArrowUp')
  await ben.seesFirst('Review', 'Try the board', 'Explain shipping costs')
  await ben.card('Try the board').click()
  await ben.page.getByText('Card 12', { exact: true }).waitFor()
  await ben.click('Close')
  await ben.page.locator('dialog').waitFor({ state: 'detached' })
})

test('they write a description together, and comments load page by page', async () => {
  for (const user of [ada, ben]) await user.card('Redesign the checkout page').click()
  await ada.type('One page. ')
  await expect.poll(() => ben.description(), patient).toBe('One page. ')
  await ben.type('No account.')
  await expect.poll(() => ada.description(), patient).toBe('One page. No account.')
  await ada.page.locator('.cm-ySelectionInfo', { hasText: 'Ben Sample' }).waitFor()

  const comments = (): Promise<string[]> => ada.page.locator('.comments li p').allTextContents()
  const samples = (count: number): string[] =>
    Array.from({ length: count }, (_, index) => `Sample comment ${12 - index}`)
  await ben.enter('Write a comment', '<i>Looks good</i>')
  await expect.poll(comments, patient).toEqual(['<i>Looks good</i>', ...samples(4)])
  await ada.click('Load older')
  await expect.poll(comments, patient).toEqual(['<i>Looks good</i>', ...samples(9)])
  const comment = (user: User) => user.page.locator('.comments li', { hasText: 'Looks good' })
  expect(await comment(ada).textContent()).toMatch(/Ben Sample(?!.*Delete)/)
  await ben.click('Delete', comment(ben))
  await expect.poll(comments, patient).toEqual(samples(10))
})

test('a picture that one attaches is previewed by the other', async () => {
  const buffer = await ada.page.screenshot({ clip: { x: 0, y: 0, width: 40, height: 30 } })
  await ada.page
    .getByLabel('Attach files')
    .setInputFiles({ name: 'sketch.png', mimeType: 'image/png', buffer })
  const preview = ben.page.getByRole('link', { name: 'sketch.png' }).locator('img')
  await expect
    .poll(() => preview.evaluate((image: HTMLImageElement) => image.naturalWidth), patient)
    .toBe(40)
})

test('"My cards" follows an assignment, and a removed member has lost the board', async () => {
  await ben.click('Close')
  await ben.page.locator('dialog').waitFor({ state: 'detached' })
  await ben.page.getByRole('link', { name: 'My cards' }).click()
  await ben.page.getByRole('heading', { name: 'My cards 3' }).waitFor()
  await ada.page.getByRole('combobox', { name: 'Assignee' }).selectOption('ben')
  await ben.page.getByRole('link', { name: 'Redesign the checkout page' }).waitFor()
  await ada.click('Close')
  await ada.remove('Ben')
  await ben.sees('No card is assigned to you.')
  await ada.seesHere('Ada')
  expect(run.complaints).toEqual([])
})

test('a board is made and filled offline, and another joins it by a link', async () => {
  await ada.goOffline()
  await ada.enter('New board', 'Trip')
  await ada.page.getByRole('heading', { name: 'Trip' }).waitFor()
  await ada.enter('Add a card', 'Book the ferry', ada.column('To do'))
  await ada.card('Book the ferry').click()
  await ada.type('For two.')
  await ada.enter('Write a comment', 'Written on a train')
  await ada.sees('Written on a train')
  await ada.click('Close')
  ada.link.cut(false)

  await ben.join(await ada.invite())
  await ada.click('Close')
  await ben.seesHere('Ada', 'Ben')
  await ben.card('Book the ferry').click()
  await ben.page.getByText('Card 1', { exact: true }).waitFor()
  await ben.sees('Written on a train')
  await expect.poll(() => ben.description(), patient).toBe('For two.')
  expect(run.complaints).toEqual([])
})

test('the page may load no picture from another origin', async () => {
  expect(await isPictureBlocked(ada.page)).toBe(true)
})

test('the app server refuses whoever is not logged in, or is somebody else', async () => {
  const login = await fetch(`${run.url}api/login/cyd`, { method: 'PUT' })
  const cookie = login.headers.get('set-cookie')?.split(';')[0] ?? ''
  const statusOf = async (user: string, headers: Record<string, string>): Promise<number> => {
    const asked = { method: 'POST', headers: { ...headers, 'dynamesh-user': user } }
    return (await fetch(`${run.url}api/mesh/tickets/any`, asked)).status
  }
  expect(await statusOf('cyd', {})).toBe(401)
  expect(await statusOf('cyd', { cookie, origin: 'https://other.example' })).toBe(403)
  expect(await statusOf('ada', { cookie })).toBe(401)
  expect(await statusOf('ada', { cookie: cookie.replace('cyd', 'ada') })).toBe(401)
  expect(await statusOf('cyd', { cookie })).toBe(400)
})

test("a tab shows no board once the device's data is deleted, also if it is not told of the logout", async () => {
  const earlierComplaints = run.complaints.length
  const other = await ada.page.context().newPage()
  // As if the tab that logs out were closed before it has removed the session.
  await other.addInitScript(
    () => void (Storage.prototype.removeItem = Storage.prototype.setItem = () => undefined)
  )
  await other.goto(run.url)
  await ada.sees('All saved')
  await ada.click('Log out', other)
  await ada.sees('Log in with a sample account.')
  expect([
    await ada.page.getByText('Sample shop launch').count(),
    run.complaints.slice(earlierComplaints)
  ]).toEqual([0, []])
})

/** Ada's visits to a rendered page, whatever its framework. Each step needs those before it. */
import assert from 'node:assert/strict'
import type { Browser, BrowserContext } from 'playwright'
import { getAs, likeBrowser } from './page-requests.ts'
import { poll } from '../poll.ts'
import type { RenderedSite } from './rendered-site.ts'

const odd = '</script><!--$&ü'

declare const screens: string[]

/** Runs in the page, and notes each list that the document has had. */
function noteScreens(): void {
  const all: string[] = []
  const note = (): void => {
    if (document.readyState === 'loading') return
    const rows = [...document.querySelectorAll('[aria-pressed]')]
    const screen = rows.map(row => row.textContent + (row.ariaPressed === 'true' ? '+' : '')).join()
    if (all.at(-1) !== screen) all.push(screen)
  }
  Reflect.set(globalThis, 'screens', all)
  document.addEventListener('readystatechange', note)
  new MutationObserver(note).observe(document, {
    subtree: true,
    childList: true,
    attributes: true,
    characterData: true
  })
}

export async function renderedStory(
  { url, chores, peer }: RenderedSite,
  browser: Browser
): Promise<Readonly<Record<string, () => Promise<void>>>> {
  const logIn = (context: BrowserContext, user: string) =>
    context.addCookies([{ name: 'user', value: user, url }])
  const page = await browser.newPage()
  const complaints: string[] = []
  let oldPage = ''
  let engine = Promise.withResolvers<void>()
  page.setDefaultTimeout(90_000)
  page.on('pageerror', ({ message }) => complaints.push(message))
  page.on(
    'console',
    line =>
      void (
        /hydrat|React/i.test(line.text()) &&
        line.type() !== 'info' &&
        complaints.push(line.text())
      )
  )
  page.on('dialog', dialog => void dialog.accept())
  await page.addInitScript(noteScreens)
  await page.route('**/*.js', async route => {
    const response = await route.fetch(likeBrowser)
    // Bundlers name their chunks as they like, but only the engine has the handshake.
    if ((await response.text()).includes('Noise_XX')) await engine.promise
    await route.fulfill({ response })
  })
  await logIn(page.context(), 'ada')

  const put = (id: string, title: string) => chores.put(id, { title, done: false })
  const press = (name: string) => page.getByRole('button', { name }).click()
  const visit = () => page.goto(url, { waitUntil: 'domcontentloaded' })
  const visitOldPage = async (): Promise<void> => {
    await page.route(
      url,
      route => route.fulfill({ body: oldPage, contentType: 'text/html; charset=utf-8' }),
      { times: 1 }
    )
    await visit()
  }
  const isHeldUp = () =>
    page.evaluate(() => !dispatchEvent(new Event('beforeunload', { cancelable: true })))
  const isDone = async (id: string) => (await chores.get(id)).value?.done === true
  const hasShown = async (...expected: readonly string[]): Promise<void> => {
    await page.waitForFunction(count => screens.length >= count, expected.length)
    assert.deepEqual([await page.evaluate(() => screens), complaints], [expected, []])
  }

  return {
    async 'the rows come with the first answer, and need no script'() {
      await Promise.all([put('a', 'Tea'), put('b', odd), put('c', 'Cake')])
      const plain = await browser.newPage({ javaScriptEnabled: false })
      await logIn(plain.context(), 'ada')
      await plain.route(
        ({ href }) => href !== url,
        route => route.abort()
      )
      const response = (await plain.goto(url)) ?? assert.fail('no answer')
      assert.deepEqual(await plain.getByRole('button').allInnerTexts(), ['Tea', odd, 'Cake'])
      assert.equal(response.request().redirectedFrom(), null)
      assert.equal(response.headers()['cache-control'], 'private, no-store')
      oldPage = await response.text()
      await plain.close()
    },

    async 'the page hydrates, and keeps an edit from before its engine'() {
      await visit()
      await press('Cake')
      await hasShown(`Tea,${odd},Cake`, `Tea,${odd},Cake+`)
      assert.deepEqual([await isHeldUp(), await isDone('c')], [true, false])
      engine.resolve()
      await poll('the edit', () => isDone('c'))
      await chores.delete('b')
      await hasShown(`Tea,${odd},Cake`, `Tea,${odd},Cake+`, 'Tea,Cake+')
    },

    async 'a second visit shows the unsent edit, and never the older copy'() {
      peer.cutNetwork(true)
      await press('Tea')
      await page.getByRole('button', { name: 'Tea', pressed: true }).waitFor()
      await poll('the disk', async () => !(await isHeldUp()))
      await chores.update('a', old => old && { ...old, title: 'Green tea' })
      await Promise.all([chores.delete('c'), put('d', 'Jam')])
      engine = Promise.withResolvers()
      await visit()
      await hasShown('Green tea,Jam', 'Green tea+,Jam')
      await press('Jam')
      peer.cutNetwork(false)
      engine.resolve()
      await poll('both edits', async () => (await isDone('a')) && isDone('d'))
      await put('e', 'Milk')
      await hasShown('Green tea,Jam', 'Green tea+,Jam', 'Green tea+,Jam+', 'Green tea+,Jam+,Milk')
    },

    async "offline, an old page gives way to the device's copy"() {
      // The copies reach the disk no later than an edit that follows them.
      await press('Milk')
      await poll('the edit', async () => (await isDone('e')) && !(await isHeldUp()))
      peer.cutNetwork(true)
      await page.route(/mesh\/session|logout/, route => route.abort())
      await visitOldPage()
      await hasShown(`Tea,${odd},Cake`, 'Green tea+,Jam+,Milk+')
    },

    async 'after a sign-out that has not reached the app server, nobody gets the rows'() {
      peer.cutNetwork(false)
      await visit()
      await press('Sign out')
      await page.getByText('Log in').waitFor()
      await hasShown('Green tea+,Jam+,Milk+', '')
      assert.equal((await getAs(page, `${url}mesh/session`)).status(), 200)
      await page.goto('about:blank')
      await page.unroute(/mesh\/session|logout/)
      assert.doesNotMatch((await (await visit())?.text()) ?? 'Milk', /Milk/)
      await poll('the end of the login', async () => (await page.context().cookies()).length === 0)
      await hasShown('')
    },

    async "another user's session takes the rows off the screen, before its engine"() {
      await logIn(page.context(), 'ben')
      engine = Promise.withResolvers()
      await visitOldPage()
      await hasShown(`Tea,${odd},Cake`, '')
      engine.resolve()
      await page.getByText('Sign out').waitFor()
      await hasShown(`Tea,${odd},Cake`, '')
    }
  }
}

/** The page with real edge peers and real tabs. */
import { fileURLToPath } from 'node:url'
import { type Browser, type BrowserContext, chromium, type Page } from 'playwright'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { pageServer } from '../../../src/cli/dev/demo/page-server.ts'
import { createPeer, createSecret } from '../../../src/entry/nodejs.ts'
import { launchOptions, startBrowser } from '../../setup/launch.ts'
import { long } from '../../setup/sample.ts'
import type { DemoRun, Tab } from './page-demo.ts'
import { brokenWords } from './broken-words.ts'
import { buildPage, openTab, startDemo } from './page-demo.ts'
import { nameOf, openKey, patient, plainValue, put, setCut, valuesAre } from './page-steps.ts'

let demo: DemoRun
let browser: Browser
let context: BrowserContext
let left: Tab
let right: Tab

beforeAll(async () => {
  await buildPage()
  demo = await startDemo()
  browser = await startBrowser()
  // Without a graphics card, animations take more processor time than the peers.
  context = await browser.newContext({
    viewport: { width: 1440, height: 900 },
    reducedMotion: 'reduce'
  })
  left = await openTab(context, demo.url)
  right = await openTab(context, demo.url)
})

afterAll(async () => {
  await browser?.close()
  await demo?.stop()
})

const both = (): readonly Page[] => [left.page, right.page]
const siblings = (page: Page) => page.locator('.sibling')
const members = (page: Page) => page.locator('.members tbody tr')

describe('two tabs and three edge peers', () => {
  test('meet and see five members, all up', async () => {
    for (const page of both()) {
      await page.getByText('Up, 5 members', { exact: true }).waitFor(patient)
      await expect.poll(() => members(page).count()).toBe(5)
      for (const { name } of demo.peers)
        await page.locator('.members').getByText(name, { exact: true }).waitFor()
    }
    expect(await nameOf(left.page)).not.toBe(await nameOf(right.page))
  })

  test('reach each other over WebRTC and the edge peers over WebSockets', async () => {
    for (const [page, other] of [
      [left.page, right.page],
      [right.page, left.page]
    ] as const) {
      const otherRow = members(page).filter({ hasText: await nameOf(other) })
      await otherRow.getByText('WebRTC', { exact: true }).waitFor(patient)
      const edgeRow = members(page).filter({ hasText: demo.peers[0]?.name ?? '' })
      await edgeRow.getByText('WebSocket', { exact: true }).waitFor(patient)
    }
  })

  test('show the same ring', async () => {
    const digest = async (page: Page): Promise<string> =>
      (await page.locator('.fold code').textContent()) ?? ''
    await expect
      .poll(async () => (await digest(left.page)) === (await digest(right.page)), patient)
      .toBe(true)
  })

  test('see each other’s writes without being asked', async () => {
    for (const page of both()) await openKey(page, 'cart:live')
    await put(left.page, 'coffee')
    await valuesAre(right.page, 'coffee')
    await put(right.page, 'coffee\ntea')
    await valuesAre(left.page, 'coffee\ntea')
  })
})

describe('two tabs that were cut off', () => {
  test('show two siblings with their writers after they meet, and one value after a merge in one of them', async () => {
    for (const page of both()) await openKey(page, 'cart:43')
    await put(left.page, 'coffee')
    await valuesAre(right.page, 'coffee')
    await setCut(both(), true)
    await put(left.page, 'coffee\noranges')
    await put(right.page, 'coffee\nbicycle bell')
    await setCut(both(), false)
    for (const page of both()) {
      await valuesAre(page, 'coffee\noranges', 'coffee\nbicycle bell')
      const heads = (await page.locator('.sibling-head').allInnerTexts()).join(' ')
      for (const writer of both()) expect(heads).toContain(await nameOf(writer))
    }
    await left.page.getByRole('button', { name: 'Put the merge, replacing 2 siblings' }).click()
    for (const page of both()) {
      await expect.poll(() => siblings(page).count(), patient).toBe(1)
      const lines = plainValue(await page.locator('.sibling .value').innerText()).split('\n')
      expect(lines.sort()).toEqual(['bicycle bell', 'coffee', 'oranges'])
    }
  })

  test('say that a put for W=2 cannot be served, with its code and what is known about the write', async () => {
    const { page } = left
    await openKey(page, 'cart:44')
    await setCut([page], true)
    await expect.poll(() => page.getByRole('radio', { name: 'W = 1' }).isChecked()).toBe(true)
    await page.getByRole('radio', { name: 'W = 2' }).check()
    await page.locator('#value').fill('tea')
    await page.getByRole('button', { name: /^Put/ }).click()
    await page.locator('.result').getByText('ERR_WRITE_QUORUM').waitFor(patient)
    await page
      .locator('.result')
      .getByText(/Nothing was written|may still appear/)
      .first()
      .waitFor()
    await setCut([page], false)
    await page.getByText('Up, 5 members', { exact: true }).waitFor(patient)
    await expect.poll(() => page.getByRole('radio', { name: 'W = 2' }).isChecked()).toBe(true)
  })
})

describe('keys and values from strangers', () => {
  const markup = '<img src=x onerror="document.title=\'taken\'">'

  test('are text and never markup', async () => {
    for (const page of both()) await openKey(page, markup)
    await put(left.page, `${markup}\n<script>document.title='taken'</script>\njavascript:alert(1)`)
    await expect.poll(() => right.page.locator('.value').innerText(), patient).toContain('onerror')
    for (const page of both()) {
      expect(
        await page.locator('#page img, #page script, #page a[href^="javascript"]').count()
      ).toBe(0)
      expect(await page.title()).not.toBe('taken')
      expect(await page.getByRole('heading', { level: 2, name: markup }).count()).toBe(1)
    }
  })

  test(
    'of a whole mebibyte are truncated with their length shown, and the page stays usable',
    long,
    async () => {
      const { page } = left
      await openKey(page, 'long')
      await page.getByText('Nothing is stored under this key.').waitFor(patient)
      await page.getByRole('radio', { name: 'W = 1' }).check()
      await page.locator('#value').evaluate((field: HTMLTextAreaElement) => {
        field.value = 'x'.repeat(1024 * 1024)
        field.dispatchEvent(new Event('input', { bubbles: true }))
      })
      await page.getByRole('button', { name: /^Put/ }).click()
      await page.getByText('First 1,200 characters of 1.0 MiB.').waitFor(patient)
      expect((await page.locator('.sibling .value').innerText()).length).toBeLessThan(2000)
      await page.getByRole('radio', { name: 'W = 2' }).check()
      await openKey(page, 'cart:42')
    }
  )
})

describe('the shared list', () => {
  const list = (page: Page) => page.getByRole('region', { name: 'Shared list' })
  const visitors = (page: Page): Promise<number> =>
    list(page).locator('.visitors .member-name').count()

  test('shows who is here, who is typing, and what another tab adds', async () => {
    for (const page of both()) await expect.poll(() => visitors(page), patient).toBe(2)
    await left.page.getByLabel('New item').fill('figs')
    await list(right.page).getByText('is typing').waitFor(patient)
    await left.page.keyboard.press('Enter')
    for (const page of both())
      await list(page).getByRole('checkbox', { name: 'figs' }).waitFor(patient)
  })

  test('merges offline edits of one item by itself', async () => {
    await setCut([right.page], true)
    for (const page of both()) await list(page).getByLabel('More figs').press('Enter')
    await list(right.page).getByRole('checkbox').press('Space')
    await list(right.page)
      .getByRole('checkbox', { name: '2 × figs', checked: true })
      .waitFor(patient)
    await list(right.page).getByText('waiting for the network').waitFor(patient)
    await setCut([right.page], false)
    for (const page of both())
      await list(page).getByRole('checkbox', { name: '3 × figs', checked: true }).waitFor(patient)
    await list(right.page).getByText('on the server').waitFor(patient)
    await list(left.page).getByLabel('Remove figs').press('Enter')
    await list(right.page)
      .getByRole('checkbox')
      .waitFor({ state: 'detached', ...patient })
  })
})

describe('accessibility', () => {
  test('every control has an accessible name', async () => {
    const session = await context.newCDPSession(left.page)
    const { nodes } = await session.send('Accessibility.getFullAXTree')
    const controls = nodes.filter(
      node =>
        !node.ignored &&
        node.properties?.some(({ name, value }) => name === 'focusable' && value.value === true) ===
          true
    )
    const nameless = controls.filter(
      node => String(node.name?.value ?? '').trim() === '' && node.role?.value !== 'RootWebArea'
    )
    expect(controls.length).toBeGreaterThan(20)
    expect(nameless.map(node => String(node.role?.value))).toEqual([])
  })

  test('headings go down one level at a time and there is one top-level heading', async () => {
    const levels = await left.page
      .locator('h1, h2, h3, h4, h5, h6')
      .evaluateAll(headings =>
        headings
          .filter(heading => heading.closest('dialog:not([open])') === null)
          .map(heading => Number(heading.tagName.slice(1)))
      )
    expect(levels.filter(level => level === 1)).toHaveLength(1)
    expect(levels[0]).toBe(1)
    levels.forEach((level, index) =>
      expect(level - (levels[index - 1] ?? 0)).toBeLessThanOrEqual(1)
    )
  })

  test('the tab key reaches everything, shows where it is, and gets out again', async () => {
    const { page } = left
    // Until a key's first read is in, it cannot be put and the button cannot be reached.
    await expect
      .poll(() => page.getByRole('button', { name: /^Put/ }).isEnabled(), patient)
      .toBe(true)
    // Focus is marked for those who use the keyboard, so the keyboard is used first.
    await page.keyboard.press('Tab')
    await page.locator('.skip-link').focus()
    const reached: string[] = []
    for (let step = 0; step < 150; step++) {
      const [name, isShown] = await page.evaluate(() => {
        const element = document.activeElement
        if (element === null || element === document.body) return ['', true] as const
        const marked =
          element instanceof SVGGElement
            ? element.querySelector('.member-rim')
            : element.matches('.choice input')
              ? element.nextElementSibling
              : element
        const style = marked === null ? undefined : getComputedStyle(marked)
        const isMarked =
          style !== undefined &&
          ((style.outlineStyle !== 'none' && style.outlineWidth !== '0px') ||
            style.strokeWidth === '4px')
        return [
          `${element.tagName} ${element.id} ${element.getAttribute('aria-label') ?? element.textContent?.slice(0, 40) ?? ''}`,
          isMarked
        ] as const
      })
      if (name === '' || (step > 0 && name === reached[0])) break
      expect(isShown, `focus is visible on ${name}`).toBe(true)
      reached.push(name)
      await page.keyboard.press('Tab')
    }
    expect(reached.length).toBeLessThan(150)
    for (const part of [
      'Cut the network',
      'Open another tab',
      'edge-1',
      'key-name',
      'value',
      'Put',
      'Get',
      'Copy invite link'
    ]) {
      expect(
        reached.some(name => name.includes(part)),
        `${part} is reached`
      ).toBe(true)
    }
  })

  test('only the focused member is in colour, and its share is shown', async () => {
    const { page } = left
    await page.getByRole('button', { name: /^edge-2: up, owns \d+ of 1024 partitions$/ }).focus()
    await page.getByText(/^edge-2 owns \d+ of 1024 partitions$/).waitFor()
    expect(await page.locator('.ring.is-looking .band.is-looked-at').count()).toBe(3)
    await page.keyboard.press('Escape')
    await expect.poll(() => page.locator('.ring.is-looking').count()).toBe(0)
  })

  test('with reduced motion, activity is shown without animation', async () => {
    const { page } = left
    await openKey(page, 'cart:still')
    const moving = page.evaluate(async () => {
      const flashes = document.querySelector('.flashes')
      if (flashes === null) throw new Error('no place for flashes')
      await new Promise<void>(resolve =>
        new MutationObserver(() => flashes.childElementCount > 0 && resolve()).observe(flashes, {
          childList: true
        })
      )
      return document.getAnimations().length
    })
    await put(page, 'tea')
    expect(await moving).toBe(0)
  })

  test.each([
    [390, 844],
    [320, 640],
    [768, 1024],
    [1440, 900]
  ])('nothing is cut off sideways at %i x %i', async (width, height) => {
    const { page } = left
    await page.setViewportSize({ width, height })
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBeLessThanOrEqual(
      width
    )
    await page.setViewportSize({ width: 1440, height: 900 })
  })

  test('a phone shows the key and the shared list before the ring, and breaks no word', async () => {
    const { page } = left
    await page.setViewportSize({ width: 375, height: 740 })
    const tops = await Promise.all(
      ['.guide', '#key-panel', '.shared-list', '.ring-panel', '.members-panel'].map(
        async panel => (await page.locator(panel).boundingBox())?.y ?? Number.NaN
      )
    )
    const broken = await brokenWords(page)
    await page.setViewportSize({ width: 1440, height: 900 })
    expect(tops).toEqual(tops.filter(Number.isFinite).toSorted((a, b) => a - b))
    expect(broken).toEqual([])
  })
})

describe('a tab', () => {
  test('is the same peer after a reload', long, async () => {
    const { page } = right
    const before = await page.locator('.long-code').innerText()
    await page.reload()
    await page.getByRole('heading', { name: 'Members' }).waitFor(patient)
    expect(await page.locator('.long-code').innerText()).toBe(before)
    await page.getByText('Up, 5 members', { exact: true }).waitFor(patient)
  })

  test('is the same peer when it was stopped and started again', long, async () => {
    const { page } = right
    const before = await page.locator('.long-code').innerText()
    await page.getByRole('button', { name: 'Stop', exact: true }).click()
    await page.getByRole('heading', { name: 'This tab’s peer is stopped' }).waitFor(patient)
    await page.getByRole('button', { name: 'Start the peer' }).click()
    await page.getByText('Up, 5 members', { exact: true }).waitFor(patient)
    expect(await page.locator('.long-code').innerText()).toBe(before)
  })

  test('that is cut off keeps hints for the owners and says so, until it is back', async () => {
    const { page } = right
    await openKey(page, 'cart:46')
    await setCut([page], true)
    await put(page, 'tea')
    const hints = page.locator('.facts').filter({ hasText: 'Hints waiting' }).locator('.hints li')
    await expect.poll(() => hints.count(), patient).toBeGreaterThan(0)
    await page.getByText('From this device only').waitFor(patient)
    await setCut([page], false)
    await expect.poll(() => hints.count(), patient).toBe(0)
    await page.getByText('From this device only').waitFor({ state: 'detached', ...patient })
  })

  test('has logged no errors during these tests', () => {
    // The browser itself, not the page, logs a WebSocket or data channel that closes when the
    // network is cut.
    const isOurs = (complaint: string): boolean =>
      !/^(WebSocket connection to|Failed to load resource: net::)/.test(complaint)
    expect([...left.complaints, ...right.complaints].filter(isOurs)).toEqual([])
  })

  test(
    'that was duplicated, and so has a copy of the session, is a peer of its own',
    long,
    async () => {
      const [copy] = await Promise.all([
        context.waitForEvent('page'),
        left.page.evaluate(() => void window.open(location.href))
      ])
      await copy.getByRole('heading', { name: 'Members' }).waitFor(patient)
      expect(await copy.locator('.long-code').innerText()).not.toBe(
        await left.page.locator('.long-code').innerText()
      )
      await copy.close()
    }
  )

  test(
    'whose data was cleared is refilled and says so, and shows whether the browser will keep it',
    long,
    async () => {
      const { page } = left
      const devtools = await context.newCDPSession(page)
      await devtools.send('Storage.clearDataForOrigin', {
        origin: new URL(page.url()).origin,
        storageTypes: 'indexeddb'
      })
      await expect
        .poll(() => page.locator('body').innerText(), patient)
        .toContain('data was cleared. The other peers have refilled it.')
      await page.getByText(/kept for good|it declined to keep it/).waitFor(patient)
    }
  )
})

describe('a refusal', () => {
  test('is a red banner while the tab is kept out, and none once the tab is up', async () => {
    const [cluster, secret] = ['banner', createSecret()]
    const options = {
      cluster,
      storage: 'memory',
      durable: true,
      listen: ['/ip4/127.0.0.1/tcp/0/ws']
    }
    await using server = await createPeer({ ...options, secret })
    await using stranger = await createPeer({ ...options, secret: createSecret() })
    const join = [...server.status().addresses]
    const device = await browser.newContext({ reducedMotion: 'reduce' })
    onTestFinished(() => device.close())
    const site = await pageServer(fileURLToPath(new URL('../../../dist/web', import.meta.url)), 0, {
      config: () => ({
        cluster,
        secret,
        join,
        peers: []
      })
    })
    onTestFinished(() => site.close())
    const { page } = await openTab(device, `http://localhost:${site.port}`)
    await page.getByText('Up, 2 members').waitFor(patient)

    // A tab that was a member starts although the only peer that answers turns it away.
    server.cutNetwork(true)
    join.push(...stranger.status().addresses)
    await page.reload()
    const banners = page.locator('.notice-trouble')
    await banners.filter({ hasText: 'ERR_NOT_ADMITTED' }).waitFor(patient)

    server.cutNetwork(false)
    await page.getByText('Up, 2 members').waitFor(patient)
    await expect.poll(() => banners.allInnerTexts(), patient).toEqual([])
  })
})

describe('an invite', () => {
  const peerId = '12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp'
  const join = encodeURIComponent(`/ip4/127.0.0.1/tcp/1/ws/p2p/${peerId}`)

  test('that is damaged joins nothing and says why', async () => {
    const page = await context.newPage()
    await page.goto(
      `${demo.url}#cluster=demo&join=%2Fip4%2F127.0.0.1%2Ftcp%2F1%2Fws%2Fp2p%2F12D3Koo`
    )
    await page
      .getByRole('alert')
      .getByText(/does not end in a whole peer id/)
      .waitFor()
    await page.getByText('ERR_INVITE').waitFor()
    await page.close()
  })

  test('to a cluster that the server does not name joins nothing until the user agrees, and its secret is removed from the URL', async () => {
    const page = await context.newPage()
    await page.goto(`${demo.url}#cluster=elsewhere&secret=of-strangers&join=${join}`)
    await page.getByRole('heading', { name: 'Join the cluster “elsewhere”?' }).waitFor()
    expect(page.url()).not.toContain('#')
    expect(
      await page.evaluate(async () =>
        (await indexedDB.databases()).filter(({ name }) => name?.includes('elsewhere'))
      )
    ).toEqual([])
    await page.getByRole('button', { name: 'Do not join' }).click()
    await page.getByText('The invite was not followed').waitFor()
    // Pasted into the open page: a browser does not reload when only the fragment changes.
    await page.evaluate(
      fragment => void (location.hash = fragment),
      `cluster=pasted&secret=of-strangers&join=${join}`
    )
    await page.getByRole('heading', { name: 'Join the cluster “pasted”?' }).waitFor()
    expect(page.url()).not.toContain('#')
    await page.close()
  })

  test('with the wrong secret says which peer refused the tab, and what to do', async () => {
    const served = (await (await fetch(new URL('dynamesh.json', demo.url))).json()) as {
      readonly join: readonly string[]
    }
    // A tab that was a member before starts anyway.
    const device = await browser.newContext()
    const stranger = await device.newPage()
    const secret = 'seven amber horses carry battery staples'
    await stranger.goto(
      `${demo.url}#cluster=demo&secret=${encodeURIComponent(secret)}&join=${encodeURIComponent(served.join[0] ?? '')}`
    )
    await stranger.getByText('may be mistyped').waitFor()
    await stranger.getByRole('button', { name: 'Join this cluster' }).click()
    await stranger
      .getByText(
        /does not know the secret that was given here: it has none, or another one, or its cluster is not called/
      )
      .waitFor()
    await stranger.getByText('ERR_NOT_ADMITTED').waitFor()
    await device.close()
  })

  test('with a known cluster and another secret does not open the database of that cluster', async () => {
    const device = await browser.newContext()
    const databasesAfter = async (secret: string): Promise<number> => {
      const page = await device.newPage()
      await page.goto(`${demo.url}#cluster=club&secret=${secret}&join=${join}`)
      await page.getByRole('button', { name: 'Join this cluster' }).click()
      await page.getByRole('button', { name: 'Copy invite link' }).waitFor()
      const databases = await page.evaluate(() => indexedDB.databases())
      await page.close()
      return databases.filter(({ name }) => name?.includes('invited:')).length
    }
    expect(await databasesAfter('k7mqp-x2vr9-hd4tn-8wzbe-c5yfj')).toBe(0)
    expect(await databasesAfter('c5yfj-8wzbe-hd4tn-x2vr9-k7mqp')).toBe(1)
    await device.close()
  })

  test('copied from the page brings another tab in without confirmation', long, async () => {
    const { page } = await openTab(context, demo.url)
    await page.evaluate(() =>
      Object.defineProperty(navigator, 'clipboard', {
        value: { writeText: () => Promise.reject(new Error('no')) }
      })
    )
    await page.getByRole('button', { name: 'Copy invite link' }).click()
    const link = await page.getByText(/#cluster=demo&secret=/).innerText()
    const invited = await openTab(context, link)
    expect(invited.page.url()).not.toContain('secret')
    await Promise.all([page.close(), invited.page.close()])
  })
})

describe('a page that may not be a peer', () => {
  test('says that it needs https:// or localhost', async () => {
    const insecure = await chromium.launch(
      launchOptions(['--host-resolver-rules=MAP shop.test 127.0.0.1'])
    )
    try {
      const page = await insecure.newPage()
      // The page's own server refuses this host name.
      await page.route(/shop\.test/, async route => {
        const { pathname } = new URL(route.request().url())
        await route.fulfill({
          path: fileURLToPath(
            new URL(
              `../../../dist/web${pathname === '/' ? '/index.html' : pathname}`,
              import.meta.url
            )
          )
        })
      })
      await page.goto(demo.url.replace(/\/\/[^:/]+/, '//shop.test'))
      await page.getByRole('heading', { name: 'This page needs https:// or localhost' }).waitFor()
      await page.getByText('ERR_INSECURE_CONTEXT').waitFor()
    } finally {
      await insecure.close()
    }
  })

  test('opened as a file, says so without its script', async () => {
    const page = await context.newPage()
    await page.goto(new URL('../../../dist/web/index.html', import.meta.url).href)
    await page.getByText('the page was opened as a file').waitFor()
    await page.close()
  })

  test('without WebRTC is still a peer, and says how it reaches the others', long, async () => {
    const blocked = await browser.newContext()
    await blocked.addInitScript(() => {
      Object.defineProperty(globalThis, 'RTCPeerConnection', { value: undefined })
    })
    const tab = await openTab(blocked, demo.url)
    await tab.page.getByText('This browser has no WebRTC,').waitFor()
    await members(tab.page)
      .filter({ hasText: demo.peers[0]?.name ?? '' })
      .getByText('WebSocket', { exact: true })
      .waitFor(patient)
    await members(tab.page)
      .getByText('WebRTC is missing or switched off here.')
      .first()
      .waitFor(patient)
    await openKey(tab.page, 'cart:45')
    await put(tab.page, 'tea')
    await blocked.close()
  })
})

describe('the simulator', () => {
  let page: Page
  const loaded = (tab: Page): Promise<string> =>
    tab.evaluate(() =>
      performance
        .getEntriesByType('resource')
        .map(({ name }) => name)
        .join(' ')
    )
  const press = (name: string): Promise<void> =>
    page.getByRole('button', { name, exact: true }).press('Enter')

  beforeAll(async () => {
    page = await browser.newPage({ viewport: { width: 360, height: 740 }, reducedMotion: 'reduce' })
    await page.goto(new URL('?seed=7&story=4', demo.url).href)
    await page.locator('.ring').waitFor(patient)
  })

  test('runs in a worker, and neither mode loads the code of the other', async () => {
    expect(page.workers()).toHaveLength(1)
    expect((await loaded(page)).match(/(app|simulator)-/g)).toEqual(['simulator-'])
    expect((await loaded(left.page)).match(/(app|simulator|worker)-/g)).toEqual(['app-'])
  })

  test('tells the story of its address and goes on to the next, with the Enter key alone', async () => {
    await page.locator('.tour-scene button').focus()
    for (const words of [
      'The others suspect',
      'with a hint for',
      'has handed the cart',
      'nobody has a hint'
    ]) {
      await page.keyboard.press('Enter')
      await page.locator('.tour-scene').getByText(words).waitFor(patient)
    }
    expect(new URL(page.url()).search).toBe('?seed=7&story=5')
  })

  test('takes faults by hand, lets time pass only on Step and Play, and fits a phone', async () => {
    const time = (): Promise<string> => page.getByRole('timer').innerText()
    const before = await time()
    for (const name of ['Crash ben', 'Cut off eve', 'Add a peer', 'Add tea']) await press(name)
    await page.getByText('waits for replies').waitFor(patient)
    expect(await page.locator('.peer-row .tone').allTextContents()).toEqual([
      'up',
      'crashed',
      'up',
      'up',
      'up, cut off',
      'starting'
    ])
    expect(await time()).toBe(before)
    await press('Step')
    await expect.poll(time, patient).not.toBe(before)
    await press('Play')
    await page.locator('.cart-panel').getByText('wrote “milk, tea”').waitFor(patient)
    await press('Pause')
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(360)
  })
})

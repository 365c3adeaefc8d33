/**
 * The story of `npm run long -- phone`. `phone-run.ts` starts this file in new namespaces.
 *
 *     laptop 192.168.7.1, with the demo and a tab ── phone 192.168.7.2
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { createHash, X509Certificate } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { chromium, type Browser, type Page } from 'playwright'
import { openTab } from '../../e2e/web/page-demo.ts'
import { clockIn, makeSiblings, nameOf, patient, put, valuesAre } from '../../e2e/web/page-steps.ts'
import { ensureBrowser } from '../../setup/browser.ts'
import { Shell } from '../../setup/followed-page.ts'
import { launchOptions } from '../../setup/launch.ts'
import { poll } from '../../setup/poll.ts'
import { programWords } from '../../setup/processes/program-process.ts'
import { scanScreen, scanTerminal } from '../../setup/scan-qr.ts'

const { pictures } = parseArgs({ options: { pictures: { type: 'string' } } }).values
const laptopIp = '192.168.7.1'
const address = `https://${laptopIp}:8080/`
const shell = (script: string): string => execFileSync('sh', ['-ec', script], { encoding: 'utf8' })
const passed = (step: string): void => console.log(`ok  ${step}`)
const startDemo = (flags: string): Shell =>
  new Shell('/run', `exec '${programWords.join("' '")}' demo ${flags}`)

function connectPhone(): void {
  shell(`ip netns add phone
    ip link add wifi type veth peer name wifi netns phone
    ip address add ${laptopIp}/24 dev wifi
    ip -n phone address add 192.168.7.2/24 dev wifi
    ip link set wifi up
    for link in lo wifi; do ip -n phone link set $link up; done
    ip route add default dev wifi
    ip -n phone route add default dev wifi`)
  writeFileSync('/run/phone', `#!/bin/sh\nexec ip netns exec phone '${ensureBrowser()}' "$@"\n`, {
    mode: 0o755
  })
}

/** The TCP and UDP ports of the laptop that are not on loopback. */
function openPorts(): readonly string[] {
  return shell('ss -Hlntu')
    .trim()
    .split('\n')
    .map(line => line.split(/\s+/)[4] ?? '')
    .filter(local => !/^(127\.0\.0\.1|\[::1\]):/.test(local))
}

/** The phone accepts this one certificate, as its user does at the warning. */
function startPhone({ publicKey }: X509Certificate): Promise<Browser> {
  const pin = createHash('sha256')
    .update(publicKey.export({ type: 'spki', format: 'der' }))
    .digest('base64')
  const flags = ['--no-proxy-server', `--ignore-certificate-errors-spki-list=${pin}`]
  return chromium.launch({ ...launchOptions(flags), executablePath: '/run/phone' })
}

async function visit(
  browser: Browser,
  url: string,
  width: number,
  heading?: string
): Promise<Page> {
  const context = await browser.newContext({
    viewport: { width, height: 768 },
    reducedMotion: 'reduce'
  })
  context.setDefaultTimeout(patient.timeout)
  return (await openTab(context, url, heading)).page
}

async function photograph(page: Page, name: string): Promise<void> {
  const width = page.viewportSize()?.width ?? 0
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), width)
  if (pictures === undefined) return
  for (const colorScheme of ['dark', 'light'] as const) {
    await page.emulateMedia({ colorScheme })
    await page.screenshot({
      path: join(pictures, `${name}-${width}-${colorScheme}.png`),
      fullPage: true,
      clip: { x: 0, y: 0, width, height: width < 800 ? 1200 : 826 }
    })
  }
}

async function scanDialog(page: Page, name: string): Promise<string | undefined> {
  await page.emulateMedia({ colorScheme: 'dark' })
  await page.getByRole('button', { name: 'Add a phone' }).press('Enter')
  const link = await scanScreen(page.getByRole('img', { name: 'QR code of the link' }))
  await photograph(page, name)
  await page.keyboard.press('Escape')
  await page.locator('.qr-code').waitFor({ state: 'detached' })
  assert.equal(await page.locator(':focus').innerText(), 'Add a phone')
  return link
}

async function refuseNeighbour(browser: Browser, link: string): Promise<void> {
  for (const [url, reason] of [
    [address, 'The address alone does not open this demo'],
    [link.slice(0, -1), 'This link is mistyped']
  ] as const) {
    const page = await visit(browser, url, 375, 'This tab could not become a peer')
    await page.getByText(reason).waitFor()
    await photograph(page, 'neighbour')
    assert.equal(
      await page.evaluate(async () => (await fetch('dynamesh.json')).text()),
      'This demo needs the whole link that it has printed.\n'
    )
    await page.close()
  }
}

async function tellStory(name: string, servers: 0 | 3): Promise<void> {
  const demo = startDemo(`--lan ${servers === 0 ? '--serverless' : ''} --data ${name}`)
  await poll('the demo', () => demo.hasPrinted('SHA-256'))
  const certificate = new X509Certificate(readFileSync(`/run/${name}/lan.pem`))
  await poll('the fingerprint', () => demo.hasPrinted(certificate.fingerprint256))
  assert.deepEqual(openPorts(), [`${laptopIp}:8080`])
  const link = scanTerminal(demo.output) ?? ''
  const secret = readFileSync(`/run/${name}/secret`, 'utf8').trim()
  assert.equal(link, `${address}#demo=${secret}`)
  passed(`${name}: one port is open, and the terminal's QR code has the link`)

  await using laptopBrowser = await chromium.launch(launchOptions(['--no-proxy-server']))
  await using phoneBrowser = await startPhone(certificate)
  const laptop = await visit(laptopBrowser, 'http://localhost:8080', 1366)
  await photograph(laptop, `${name}-first`)
  await put(laptop, 'coffee')
  const phone = await visit(phoneBrowser, link, 375)
  const both = [laptop, phone]
  for (const page of both) await page.getByText(`Up, ${servers + 2} members`).waitFor()
  await valuesAre(phone, 'coffee')
  assert.equal(phone.url(), address)
  for (const page of both) assert.equal(await scanDialog(page, `${name}-code`), link)
  passed(`${name}: the phone joins, and both pages show the same code`)

  await refuseNeighbour(phoneBrowser, link)
  passed(`${name}: the address alone, or a mistyped link, reads nothing`)

  await makeSiblings([laptop, 'coffee\noranges'], [phone, 'coffee\nbicycle bell'])
  const writers = await Promise.all(both.map(nameOf))
  for (const page of both) {
    for (const writer of writers)
      await page.locator('.sibling .is-own-write').getByText(writer).waitFor()
    await page.getByText(`Up, ${servers + 2} members`).waitFor()
    await photograph(page, `${name}-siblings`)
  }
  await phone.getByRole('button', { name: 'Put the merge' }).click()
  for (const page of both) {
    await page.getByText('supersedes both siblings').waitFor()
    await page.getByText('What each replica holds').press('Enter')
    await page.getByText('up to date').nth(1).waitFor()
    await photograph(page, `${name}-replicas`)
  }
  assert.deepEqual(
    await clockIn(phone.locator('.sibling')),
    await clockIn(laptop.locator('.sibling'))
  )
  passed(`${name}: laptop and phone make siblings, and the phone merges them`)

  await laptop.close()
  const [config] = await Promise.all([phone.waitForResponse(/dynamesh\.json/), phone.reload()])
  assert.ok(config.ok())
  assert.ok(
    !JSON.stringify([await config.request().allHeaders(), await config.text()]).includes(secret)
  )
  await phone.getByText('One value.', { exact: true }).waitFor()
  await put(phone, 'tea')
  await demo.stop('SIGINT')
  assert.match(demo.output, /stopped; the data is kept/)
  passed(
    `${name}: the phone writes after a reload without the laptop's tab, and Ctrl-C stops the demo`
  )
}

assert.equal(process.pid, 1, 'This changes the network: start it by `npm run long -- phone`.')
shell('mount -t tmpfs tmpfs /run; ip link set lo up')
const offline = startDemo('--lan')
await offline.ended
assert.match(offline.output, /no private IPv4 address/)
passed('without a network, --lan says what is missing')

connectPhone()
for (const flags of ['--peers 3', '--serverless']) {
  const local = startDemo(flags)
  await poll('the demo', () => local.hasPrinted('Ctrl-C stops'))
  assert.deepEqual(openPorts(), [])
  await local.stop('SIGINT')
}
passed('without --lan, every port is on loopback')

await tellStory('servers', 3)
await tellStory('browsers-alone', 0)
// Without WebRTC, the one port must carry everything.
shell('ip -n phone rule add ipproto udp prohibit; ip -n phone -6 rule add ipproto udp prohibit')
await tellStory('no-udp', 3)
// Whatever still runs ends with this process, which is the first of its namespace.
process.exit(0)

/** The site of the manual is built, and works in Chromium without any other host. */
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { preview } from 'vite'
import { expect, onTestFinished, test } from 'vitest'
import { run, tool } from '../../setup/installed.ts'
import { startBrowser } from '../../setup/launch.ts'
import { projectFolder } from '../../setup/project.ts'
import { long } from '../../setup/sample.ts'
import { brokenWords } from './broken-words.ts'

const outDir = join(projectFolder, '.cache/site')

test('the site finds a page by search, fits a phone, and has llms.txt', long, async () => {
  // The build fails on a link to a page that the site lacks.
  expect(run(projectFolder, tool('vitepress'), ['build', 'web/site'])).toMatchObject({
    exitCode: 0
  })
  const server = await preview({
    configFile: false,
    build: { outDir },
    preview: { host: '127.0.0.1', port: 0 }
  })
  onTestFinished(() => server.close())
  const browser = await startBrowser()
  onTestFinished(() => browser.close())
  const page = await browser.newPage({ viewport: { width: 375, height: 740 } })
  const site = server.resolvedUrls?.local[0] ?? ''
  await page.goto(site, { waitUntil: 'load' })

  await page.waitForFunction(() => '__vue_app__' in (document.querySelector('#app') ?? {}))
  await page.getByRole('button', { name: 'Search' }).click()
  await page.getByRole('searchbox').fill('CSP')
  await page.locator('.result', { hasText: 'Content security policy' }).first().waitFor()
  await page.getByRole('searchbox').fill('troubleshooting')
  await page.locator('.result', { hasText: 'Runbook' }).first().waitFor()
  await page.getByRole('searchbox').fill('dead server')
  await page.locator('.result', { hasText: 'Replace a dead server' }).first().click()
  await page.getByRole('heading', { name: 'Replace a dead server' }).waitFor()

  expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(375)
  expect(await brokenWords(page)).toEqual([])
  const loaded = await page.evaluate(() =>
    performance.getEntriesByType('resource').map(({ name }) => name)
  )
  expect(loaded.filter(url => !url.startsWith(site))).toEqual([])

  await page.goto(`${site}docs/reference/options.html`)
  const cell = page.getByRole('cell', { name: 'required' }).first()
  expect(await cell.evaluate(shown => getComputedStyle(shown, '::before').content)).toMatch(
    /default/
  )

  await page.goto(`${site}docs/tutorial.html`)
  const headers = page.locator('table').last().locator('th')
  const tops = await headers.evaluateAll(all => all.map(each => each.getBoundingClientRect().top))
  expect(tops).toEqual([tops[0], tops[0]])

  const read = (path: string): string => readFileSync(join(outDir, path), 'utf8')
  const listed = [...read('llms.txt').matchAll(/^- \[.*?\]\((.*?)\)/gm)]
  expect(listed.length).toBeGreaterThan(40)
  for (const [, path = ''] of listed) expect(read(path)).toMatch(/^# /)

  // A set's loop also visits what is added meanwhile, so this follows links to any depth.
  const reached = new Set(['llms.txt'])
  for (const path of reached) {
    if (!/(\.md|llms\.txt)$/.test(path) || !existsSync(join(outDir, path))) continue
    const prose = read(path).replace(/^```[\s\S]*?^```$/gm, '')
    for (const [, target = ''] of prose.matchAll(/\]\((?!https?:)([^)#]+)/g))
      reached.add(join(dirname(path), target))
  }
  expect([...reached]).toContain('docs/plots/tail.svg')
  expect(
    [...reached].filter(path => !existsSync(join(outDir, path))),
    'copy the file in web/site/.vitepress/config.ts'
  ).toEqual([])
})

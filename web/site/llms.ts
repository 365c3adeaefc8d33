/** The manual's index for coding assistants, in the format of https://llmstxt.org. */
import { relative } from 'node:path/posix'
import { pagesOf, sections } from './sidebar.ts'

/** The text of an `llms.txt` that lies in `folder`. `read` gives the text of a page. */
export function llmsIndex(folder: string, read: (path: string) => string): string {
  const line = ([label, path]: readonly [string, string]): string =>
    `- [${label}](${relative(folder, path)}): ${firstSentenceOf(read(path))}`
  const parts = [
    '# dynamesh',
    `> ${openingOf(read('README.md'))}`,
    `The [README](${relative(folder, 'README.md')}) shows the store, and three ways to use it.`,
    ...sections.map(section => `## ${section.title}\n\n${pagesOf(section).map(line).join('\n')}`)
  ]
  return `${parts.join('\n\n')}\n`
}

/** A page's first paragraph of prose, on one line and without links. */
function openingOf(page: string): string {
  const paragraphs = page.replace(/^```[\s\S]*?^```$/gm, '').split(/\n{2,}/)
  return (paragraphs.find(paragraph => !/^[#|<!-]/.test(paragraph)) ?? '')
    .replace(/\[([^\]]*)\]\([^)]*\)/g, '$1')
    .replace(/\s+/g, ' ')
    .trim()
}

const firstSentenceOf = (page: string): string =>
  openingOf(page)
    .replace(/(?<=[.?]) .*/, '')
    .replace(/:$/, '.')

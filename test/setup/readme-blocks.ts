/** The documentation pages, and their code: fenced blocks with a file name, and what they say they print. */
import { projectFiles, readText } from './project.ts'

/** Every page that is published with the package, README.md first. */
export const pages: readonly string[] = ['README.md', ...projectFiles('{src,test}/**/README.md')]

export interface Block {
  readonly page: string
  readonly language: string
  /** Name to save it under, as the page tells the reader. */
  readonly file: string
  readonly text: string
  /** What its comments `// prints …` promise, in order. */
  readonly prints: readonly string[]
}

export function readmeBlocks(): readonly Block[] {
  return pages.flatMap(page =>
    [...readText(page).matchAll(/^```(\w+)(?: ([\w.-]+))?\n([\s\S]*?)^```$/gm)].map(match => {
      const [, language = '', file = '', text = ''] = match
      return { page, language, file, text, prints: [...text.matchAll(/\/\/ prints (.*)$/gm)].map(each => each[1] ?? '') }
    })
  )
}

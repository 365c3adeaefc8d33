/**
 * What decides a simulation, as the page's address has it: `?seed=7&peers=12`, or
 * `?seed=7&story=4`.
 */

export interface Setting {
  readonly seed: number
  readonly peers: number
  /** Number of a story, from 1; 0 for none. */
  readonly story: number
}

export const seedMax = 999_999_999
export const peersMax = 100
/** The stories need three owners and two fallbacks. */
export const storyPeers = 5
export const cartKey = 'cart:42'

export const chapters = [
  { title: 'The ring', sections: '4.2, 4.3' },
  { title: 'Siblings', sections: '4.4' },
  { title: 'Quorums', sections: '4.5' },
  { title: 'Hinted handoff', sections: '4.6' },
  { title: 'Anti-entropy', sections: '4.7' },
  { title: 'Joining and leaving', sections: '4.8, 4.9' }
] as const

/** Whatever is missing or out of range gets its default. */
export function settingOf(search: string): Setting {
  const fields = new URLSearchParams(search)
  const integer = (name: string, max: number, otherwise: number): number => {
    const value = Number(fields.get(name))
    return Number.isInteger(value) && value >= 1 && value <= max ? value : otherwise
  }
  const story = integer('story', chapters.length, 0)
  return {
    seed: integer('seed', seedMax, 1),
    peers: story > 0 ? storyPeers : integer('peers', peersMax, storyPeers),
    story
  }
}

export function searchOf({ seed, peers, story }: Setting): string {
  return story > 0 ? `?seed=${seed}&story=${story}` : `?seed=${seed}&peers=${peers}`
}

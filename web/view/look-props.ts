/** Props for the highlighted member. Pointing at a member highlights it and shows only its arcs. */
export interface LookProps {
  /** The member whose arcs are shown alone. */
  readonly lookedAt: string | undefined
  readonly onLook: (peerId: string | undefined) => void
}

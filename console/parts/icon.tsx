const paths = {
  chevron: 'M6 4l4 4-4 4',
  eye: 'M1.5 8Q8 0 14.5 8Q8 16 1.5 8zM8 7a1 1 0 100 2 1 1 0 000-2',
  key: 'M5 8a3 3 0 100 6 3 3 0 000-6M7.2 8.8L13.5 2.5M11.5 4.5l2 2',
  lock: 'M3.5 7.5h9v6h-9zM5.5 7.5V5a2.5 2.5 0 015 0v2.5',
  pencil: 'M2.5 13.5l1-3.5L11 2.5 13.5 5 6 12.5z',
  shield: 'M8 1.5l5.5 2v4c0 3.5-2.5 5.8-5.5 7c-3-1.2-5.5-3.5-5.5-7v-4z',
  snowflake: 'M8 1.5v13M2.4 4.8l11.2 6.4M2.4 11.2l11.2-6.4M6.3 2.3L8 3.8l1.7-1.5M6.3 13.7L8 12.2l1.7 1.5',
}

/** A small picture in the color of the text. Screen readers skip it. */
export function Icon ({ name }: { name: keyof typeof paths }) {
  return <svg class='icon' viewBox='0 0 16 16' aria-hidden='true'><path d={paths[name]} /></svg>
}

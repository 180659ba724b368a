/** The anchor that a heading gets on a forge, and so on the site. @param {string} heading @returns {string} */
export function anchor(heading) {
  const kept = heading.trim().replace(/[^\p{L}\p{N} _-]/gu, "");
  return kept.toLowerCase().replaceAll(" ", "-");
}

/** Returns a heading's URL anchor as Git hosts generate it. The site uses the same. @param {string} heading @returns {string} */
export function anchor(heading) {
  const kept = heading.trim().replace(/[^\p{L}\p{N} _-]/gu, "");
  return kept.toLowerCase().replaceAll(" ", "-");
}

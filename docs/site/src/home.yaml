layout: home
hero:
  name: Rookery
  text: A multiplayer game server for one machine or many
  tagline: Write a match in TypeScript or Rust. Players connect to any node, and a replicated match continues when its node dies.
  image: { src: /game.png, alt: The game of the tutorial }
  actions:
    - { theme: brand, text: Start the tutorial, link: /tutorial/ }
    - { theme: alt, text: Quickstart, link: /guides/quickstart }
    - { theme: alt, text: Concepts, link: /guides/concepts }
features:
  - title: Build a game
    details: Synced state, hidden hands, prediction, matchmaking, rewards and leaderboards.
    link: /guides/games/matches
  - title: Launch it
    details: One server or a cluster, with monitoring, moderation, load tests and rolling upgrades.
    link: /guides/operations/deploying
  - title: Look it up
    details: The TypeScript and Rust APIs, and every command, key, metric and message.
    link: /reference/api

// Plays race.ts of docs/guides/games/csharp.md. Add this component to an empty object, turn "Keep Account" off, and start the game twice.

#nullable enable

using System.Collections.Generic;
using Rookery.State;
using UnityEngine;

namespace Rookery.Unity.Samples
{
    /// <summary>Has a button to run and stop, and shows each runner as a cube.</summary>
    [RequireComponent(typeof(RookeryBehaviour))]
    public sealed class Race : MonoBehaviour
    {
        private readonly Dictionary<int, GameObject> cubes = new Dictionary<int, GameObject>();
        private World? synced;
        private bool isRunning;

        private async void Start()
        {
            // A window without the focus would stop polling.
            Application.runInBackground = true;
            var client = GetComponent<RookeryBehaviour>().Client;
            try
            {
                await client.SignInAsGuestAsync("Ana");
                var match = await client.QuickMatchAsync("race");
                synced = await match.SyncAsync();
            }
            catch (RookeryException error)
            {
                Debug.LogWarning($"{error.Code}: {error.Message}");
            }
        }

        private void Update()
        {
            if (synced is null) return;
            foreach (var (seat, runner) in synced.At().IntMap("runners"))
            {
                if (!cubes.TryGetValue(seat, out var cube)) cubes[seat] = cube = GameObject.CreatePrimitive(PrimitiveType.Cube);
                cube.transform.position = new Vector3(runner.GetFloat("x") % 16 - 8, 2 * seat - 2, 0);
            }
        }

        private void OnGUI()
        {
            if (synced is null || !GUILayout.Button(isRunning ? "Stop" : "Run")) return;
            isRunning = !isRunning;
            synced.Send(isRunning ? "run" : "stop");
        }
    }
}

// The browser's localStorage in WebGL builds, through Rookery.jslib.

#nullable enable
#if UNITY_WEBGL && !UNITY_EDITOR

using System.Runtime.InteropServices;
using System.Text;

namespace Rookery.Unity
{
    internal static class LocalStorage
    {
        /// <summary>Whether the page is in a frame of another origin.</summary>
        public static bool IsInPortal => RookeryIsInPortal() != 0;

        /// <summary>Returns an item, or <c>null</c> if there is none or the browser blocks the storage.</summary>
        public static string? Read(string item)
        {
            for (var buffer = new byte[1024]; ; buffer = new byte[2 * buffer.Length])
            {
                var length = RookeryLoad(item, buffer, buffer.Length);
                if (length <= buffer.Length) return length < 0 ? null : Encoding.UTF8.GetString(buffer, 0, length);
            }
        }

        /// <summary>Writes an item to <c>localStorage</c>. If that is full or blocked, removes the item and returns false.</summary>
        public static bool TryWrite(string item, string text) => RookerySave(item, text) != 0;

        [DllImport("__Internal")] private static extern int RookeryIsInPortal();
        [DllImport("__Internal")] private static extern int RookeryLoad(string item, byte[] buffer, int size);
        [DllImport("__Internal")] private static extern int RookerySave(string item, string text);
    }
}

#endif

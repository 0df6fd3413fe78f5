package handlers

// Coordinators do not authorize. Denied items are removed from a request before a coordinator
// sees it, and their errors are added to the response.
